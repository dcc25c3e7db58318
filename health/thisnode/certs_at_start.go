package thisnode

import (
	"context"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// unusableCertificates returns the faults in the dates and addresses of a node's certificates with which its start is
// sure to fail, and the steps that repair them. n.TLS is how the caller will connect to the member.
func unusableCertificates(ctx context.Context, root fs.FS, n distro.Node, now time.Time) (faults []string, repair hint.Steps) {
	f := Facts{Node: n, Now: now, leaves: readLeaves(root, n)}
	verified := f.selectLeaves(f.isVerified)
	for _, ca := range readCertificates(root, f.Known) {
		isNeeded := slices.ContainsFunc(verified, func(l leaf) bool { return l.ca == ca.path && l.Issuer.String() == ca.Subject })
		if ca.role == roleCA && isNeeded && now.After(ca.NotAfter) {
			return []string{describeCertificate(ca.role, ca.path, ca.Subject) + " expired on " + ca.NotAfter.Format(time.DateOnly)}, f.renewCA(ca)
		}
	}
	if early, steps := f.notYetValid(); early != nil {
		return early, steps
	}
	for _, l := range verified {
		if now.After(l.NotAfter) {
			faults = append(faults, string(l.role)+" "+l.path+" expired on "+l.NotAfter.UTC().Format(time.DateOnly))
		}
	}
	if faults != nil {
		return faults, f.renewalBeforeStart()
	}
	if !slices.ContainsFunc(f.leaves, f.lacksHost) {
		return nil, nil
	}
	faults, repair = f.wrongHosts()
	f.move = f.findMove(ctx, root)
	if f.move.isInSettings { // further certificates and settings have the old address
		repair = slices.Concat(f.move.edit(f.move.files), f.reissueForMove(), f.move.reloadKubelet())
	}
	return faults, repair
}

// AfterReissue returns what remains to do when a node has started after StartFaults.Reissue. Call it
// before that repair, which removes the evidence of a new address.
func AfterReissue(ctx context.Context, root fs.FS, n distro.Node) hint.Steps {
	f := Facts{Node: n, leaves: readLeaves(root, n)}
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

// missingHost returns the host at which the member shows a certificate to its peers or to this node, if the certificate
// fits none of those URLs.
func (f Facts) missingHost(l leaf) string {
	if !f.isVerified(l) {
		return ""
	}
	return l.unfitFor(map[role][]string{rolePeer: f.Node.PeerURLs, roleServer: {f.Node.LocalURL}}[l.role])
}

func (f Facts) lacksHost(l leaf) bool { return f.missingHost(l) != "" }

// missingPublicHost is missingHost for the clients on other nodes. Only kubeadm is known to have them, and to issue
// certificates for them.
func (f Facts) missingPublicHost(l leaf) string {
	urls := strings.Split(f.Node.EtcdFlags["advertise-client-urls"], ",")
	switch address := f.Node.APIFlags["advertise-address"]; {
	case f.Node.Name != distro.Kubeadm:
	case l.role == roleServer && allUseTLS(urls...):
		return l.unfitFor(urls)
	case l.role == roleAPIServer && address != "" && l.VerifyHostname(address) != nil:
		return address
	}
	return ""
}

// unfitFor returns the host of the first URL, if the certificate fits none of the URLs.
func (l leaf) unfitFor(urls []string) string {
	if urls == nil || slices.ContainsFunc(urls, func(url string) bool { return l.VerifyHostname(etcd.HostOf(url)) == nil }) {
		return ""
	}
	return etcd.HostOf(urls[0])
}

// wrongHosts returns all certificates that lack an address of this node, as copies from another node do, and their repair.
func (f Facts) wrongHosts() (faults []string, repair hint.Steps) {
	for _, l := range f.selectLeaves(func(l leaf) bool { return f.lacksHost(l) || f.missingPublicHost(l) != "" }) {
		var missing []string
		for _, use := range f.leaves {
			for _, host := range []string{f.missingHost(use), f.missingPublicHost(use)} {
				if use.path == l.path && host != "" && !slices.Contains(missing, host) {
					missing = append(missing, host)
				}
			}
		}
		hosts := shown(strings.Join(missing, ", "))
		faults = append(faults, string(l.role)+" "+l.path+" is not valid for "+hosts)
		repair = append(repair, f.issueAgain(l, "add "+hosts+" to "+string(l.role), missing...))
	}
	return faults, repair
}

// notYetValid returns the certificates that begin in the future, and their repair. The clock is wrong, or was at their issue.
func (f Facts) notYetValid() (faults []string, repair hint.Steps) {
	early := f.selectLeaves(func(l leaf) bool { return f.isVerified(l) && f.Now.Add(clockSkew).Before(l.NotBefore) })
	if early == nil {
		return nil, nil
	}
	repair = hint.Steps{{Why: "check the clock of this node, and correct it", Command: "date -u"}}
	for _, l := range early {
		faults = append(faults, string(l.role)+" "+l.path+" is not valid before "+l.NotBefore.UTC().Format(time.DateTime)+" UTC")
		step := f.issueAgain(l, "issue "+string(l.role)+" again")
		step.If = "the clock needs no correction"
		repair = append(repair, step)
	}
	return faults, repair
}

// issueAgain returns the step that issues a certificate from now on, with further hosts.
func (f Facts) issueAgain(l leaf, why string, hosts ...string) hint.Step {
	if f.Node.Advice.OwnsMembers { // it may keep a copy, and refuse a changed file
		return hint.Step{Why: why + ", as the manual of " + f.Node.Name + " says"}
	}
	return l.reissue(why, append(l.hosts(), hosts...))
}

// earlyCertificates is critical, as an expired certificate is.
func (f Facts) earlyCertificates() []problem.Problem {
	faults, repair := f.notYetValid()
	if faults == nil {
		return nil
	}
	return advise(problem.Critical, problem.CertificateNotYetValid, repair, "the clock of this node is behind, or was ahead at a renewal: %s", strings.Join(faults, "; "))
}

// foreignCertificates needs a fault that concerns the other members. This node may reach its own at another URL.
func (f Facts) foreignCertificates() []problem.Problem {
	failsOtherNodes := func(l leaf) bool {
		return (l.role == rolePeer && f.lacksHost(l)) || (l.role == roleServer && f.missingPublicHost(l) != "")
	}
	if !f.expectsPeers() || !slices.ContainsFunc(f.leaves, failsOtherNodes) {
		return nil
	}
	faults, repair := f.wrongHosts()
	wait := hint.Steps{{Why: "do not restart a member yet; etcd loads a new certificate without a restart"}}
	return advise(problem.Warning, problem.WrongPeerCertificate, append(wait, repair...), "new connections from other nodes fail: %s", strings.Join(faults, "; "))
}
