package thisnode

import (
	"context"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// UnusableCertificates returns the faults in the dates and addresses of a node's certificates with which its start is
// sure to fail, and the steps that repair them. n.TLS is how the caller will connect to the member.
func UnusableCertificates(ctx context.Context, root fs.FS, n distro.Node, now time.Time) (faults []string, repair hint.Steps) {
	f := Facts{Known: Known{Node: n, Now: now}, leaves: readLeaves(root, n)}
	verified := f.selectLeaves(f.isVerified)
	for _, ca := range readCertificates(root, f.Known) {
		isNeeded := slices.ContainsFunc(verified, func(l leaf) bool { return l.ca == ca.path && l.Issuer.String() == ca.Subject })
		if ca.role == roleCA && isNeeded && now.After(ca.NotAfter) {
			return []string{describeCertificate(ca.role, ca.path, ca.Subject) + " expired on " + ca.NotAfter.Format(time.DateOnly)}, f.renewCA(ca)
		}
	}
	for _, l := range verified {
		what := string(l.role) + " " + l.path
		switch {
		case now.Add(clockSkew).Before(l.NotBefore):
			return []string{what + " is not valid before " + l.NotBefore.UTC().Format(time.DateTime) + " UTC"},
				hint.Steps{{Why: "check the clock of this node, and correct it", Command: "date -u"}}
		case now.After(l.NotAfter):
			faults = append(faults, what+" expired on "+l.NotAfter.UTC().Format(time.DateOnly))
		}
	}
	if faults != nil {
		return faults, f.renewalBeforeStart()
	}
	for _, l := range f.selectLeaves(func(l leaf) bool { return f.missingHost(l) != "" }) {
		host := f.missingHost(l)
		faults = append(faults, string(l.role)+" "+l.path+" is not valid for "+shown(host))
		repair = append(repair, l.reissue("add "+shown(host)+" to "+string(l.role), append(l.hosts(), host)))
	}
	if faults == nil {
		return nil, nil
	}
	f.move = f.findMove(ctx, root)
	if f.move.isInSettings { // further certificates and settings have the old address
		repair = slices.Concat(f.move.edit(f.move.files), f.reissueForMove(), f.move.reloadKubelet())
	}
	return faults, repair
}

// AfterReissue returns what remains to do when a node has started after the repair of UnusableCertificates. Call it
// before that repair, which removes the evidence of a new address.
func AfterReissue(ctx context.Context, root fs.FS, n distro.Node) hint.Steps {
	f := Facts{Known: Known{Node: n}, leaves: readLeaves(root, n)}
	f.move = f.findMove(ctx, root)
	if !f.move.isInSettings {
		return nil
	}
	update, _ := f.updateMember()
	return append(hint.Steps{update}, f.move.redirectClients()...)
}

// clockSkew is how far in the future a certificate may begin. A start can wait that long.
const clockSkew = time.Minute

// isVerified reports whether a start of the node depends on a certificate. etcd verifies those of its clients as soon
// as it has a CA for them.
func (f Facts) isVerified(l leaf) bool {
	n := f.Node
	verifiesClients := func(prefix string) bool {
		return n.EtcdFlags[prefix+"trusted-ca-file"] != "" || n.EtcdFlags.IsOn(prefix+"client-cert-auth")
	}
	switch l.role {
	case rolePeer:
		return allUseTLS(n.PeerURLs...)
	case rolePeerClient:
		return allUseTLS(n.PeerURLs...) && verifiesClients("peer-")
	case roleServer:
		return allUseTLS(n.LocalURL) && !n.TLS.InsecureSkipVerify
	case roleClient:
		return allUseTLS(n.LocalURL) && verifiesClients("")
	case roleAPIClient:
		return n.APIServer.Manager != distro.Unmanaged && allUseTLS(apiEndpoints(n)...) && verifiesClients("")
	}
	return l.role == roleKubelet
}

func allUseTLS(urls ...string) bool {
	return len(urls) > 0 && !slices.ContainsFunc(urls, func(url string) bool { return !strings.HasPrefix(url, "https://") })
}

// missingHost returns the host at which the member shows a certificate, if the certificate fits none of its URLs.
func (f Facts) missingHost(l leaf) string {
	urls := map[role][]string{rolePeer: f.Node.PeerURLs, roleServer: {f.Node.LocalURL}}[l.role]
	fits := func(url string) bool { return l.VerifyHostname(etcd.HostOf(url)) == nil }
	if urls == nil || !f.isVerified(l) || slices.ContainsFunc(urls, fits) {
		return ""
	}
	return etcd.HostOf(urls[0])
}
