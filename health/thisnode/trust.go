package thisnode

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"io/fs"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// This file judges whether the next connection will work. etcd reads its certificates for each new connection, and its CAs
// only when it starts. The connections between the members last for months, so they hide a mistake until the next restart.

// Rejections are the handshakes in which a member has rejected a certificate of this node.
type Rejections struct {
	AtClientPort, AtPeerPort []string // the labels of the members
}

// trust is what the files of a node say about its next handshakes.
type trust struct {
	// peerFault is why the other members will reject this one, apart from dates and hosts, or "".
	peerFault string
	// The files pass for this node as a client of etcd, and as a peer. That includes their dates.
	passesAsClient, passesAsPeer bool
}

func (f Facts) readTrust(root fs.FS) (t trust) {
	flags := f.Node.EtcdFlags
	isValidNow := func(l leaf) bool { return f.Now.After(l.NotBefore) && f.Now.Before(l.NotAfter) }
	for _, l := range f.leaves {
		switch {
		case !f.isVerified(l):
		case l.role == roleClient:
			t.passesAsClient = isValidNow(l) && l.faultAs(root, flags["trusted-ca-file"], x509.ExtKeyUsageClientAuth) == ""
		case l.role == rolePeer, l.role == rolePeerClient:
			t.peerFault = cmp.Or(t.peerFault, f.faultOfPeer(root, l))
		}
	}
	peers := f.selectLeaves(func(l leaf) bool { return l.role == rolePeer || l.role == rolePeerClient })
	t.passesAsPeer = peers != nil && t.peerFault == "" && !slices.ContainsFunc(peers, func(l leaf) bool { return !isValidNow(l) || f.lacksHost(l) })
	return t
}

// faultOfPeer assumes that all members have the CA and the settings of this one.
func (f Facts) faultOfPeer(root fs.FS, l leaf) string {
	flags := f.Node.EtcdFlags
	ca := flags["peer-trusted-ca-file"]
	if l.role == rolePeerClient {
		return l.faultAs(root, ca, x509.ExtKeyUsageClientAuth)
	}
	usages := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if flags["peer-client-cert-file"] == "" && f.isVerified(leaf{role: rolePeerClient}) {
		usages = append(usages, x509.ExtKeyUsageClientAuth)
	}
	return l.faultAs(root, ca, usages...)
}

// faultAs returns why a verification with a CA file rejects the certificate, apart from its dates and hosts, or "".
func (l leaf) faultAs(root fs.FS, caFile string, usages ...x509.ExtKeyUsage) string {
	names := map[x509.ExtKeyUsage]string{x509.ExtKeyUsageServerAuth: "serverAuth", x509.ExtKeyUsageClientAuth: "clientAuth"}
	for _, usage := range usages {
		if !etcd.Permits(l.Certificate, usage) {
			return l.path + " lacks the usage " + names[usage]
		}
	}
	chain, _ := readEnd(root, l.path) // it has just been read
	if key, err := readEnd(root, l.key); err == nil {
		if _, err := tls.X509KeyPair(chain, key); err != nil {
			return l.path + " and " + l.key + " are not a certificate and its key"
		}
	}
	if trusted := certificatesIn(root, caFile); trusted != nil && !isSignedBy(parseCertificates(chain), trusted) {
		return l.path + " is not signed by " + caFile
	}
	return ""
}

// expectsPeers reports whether other members connect to this one. A node that has moved has its own steps.
func (f Facts) expectsPeers() bool { return f.State != NotAsked && f.HasPeers && !f.move.isInSettings }

// unusablePeerCertificate warns while the member still works. Afterwards, its peers and its log show the fault.
func (f Facts) unusablePeerCertificate() []problem.Problem {
	if f.trust.peerFault == "" || !f.expectsPeers() {
		return nil
	}
	steps := hint.Prose("do not restart a member yet; first give this node a peer certificate for the host of its peer URL, from the CA of the other members, " +
		"with the usages serverAuth and clientAuth; etcd loads it without a restart")
	return advise(problem.Warning, problem.WrongPeerCertificate, steps, "its next connection with another member will fail: %s", f.trust.peerFault)
}

// unloadedCA returns the file of a CA that has signed a certificate which a member rejects, or "".
func (f Facts) unloadedCA() string {
	switch flags := f.Node.EtcdFlags; {
	case f.hasExpiredCA():
	case f.Rejections.AtClientPort != nil && f.trust.passesAsClient && !limitsCallers(flags, false):
		return flags["trusted-ca-file"]
	case f.Rejections.AtPeerPort != nil && f.trust.passesAsPeer && !limitsCallers(flags, true):
		return flags["peer-trusted-ca-file"]
	}
	return ""
}

// limitsCallers reports whether etcd may reject a certificate although its CA has signed it.
func limitsCallers(flags distro.Settings, ofPeers bool) bool {
	for name, value := range flags {
		isLimit := strings.HasSuffix(name, "crl-file") || strings.Contains(name, "cert-allowed-")
		if isLimit && value != "" && strings.HasPrefix(name, "peer-") == ofPeers {
			return true
		}
	}
	return false
}

func (f Facts) oldCA() []problem.Problem {
	if f.unloadedCA() == "" {
		return nil
	}
	who := cmp.Or(strings.Join(f.Rejections.AtClientPort, ", "), "a member")
	return advise(problem.Warning, problem.OldCA, f.LoadCA(), "the etcd of %s still has the old CA: it rejects a certificate that %s has signed, and reads that file only when it starts",
		shown(who), f.unloadedCA())
}

// LoadCA returns the whole procedure, because a member that restarts alone cannot return. It is nil unless etcd has an old CA.
func (f Facts) LoadCA() hint.Steps {
	if f.unloadedCA() == "" {
		return nil
	}
	copyFiles := hint.Step{Why: "first check that all nodes have the new CA, and certificates from it, also for their clients"}
	restart := hint.Step{
		Where: hint.On(hint.EachNode),
		Why:   "restart etcd, and go on to the next node while it waits; the cluster has no quorum for a moment, until most members have restarted",
	}
	command := distro.ForcedRestartCommand
	switch r := f.Rejections; {
	case f.HasQuorum && r.AtClientPort != nil: // most members have the new CA
		restart.Where, restart.Why, command = hint.OnNodes(r.AtClientPort...), "restart etcd", distro.RestartCommand
	case len(r.AtPeerPort) > 1, !f.Node.Operable():
	case r.AtPeerPort != nil && r.AtClientPort == nil: // one error does not justify the end of a quorum
		restart.Where, restart.Why, command = hint.OnNodes(r.AtPeerPort...), "restart etcd", distro.RestartCommand
	default:
		restart.Why, command = "restart etcd, one node at a time", distro.RestartCommand
	}
	if f.Node.Operable() {
		restart.Command = command
	}
	return hint.Steps{copyFiles, restart}
}
