package examine

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// This file joins what the connections to the members have shown with the certificates and the settings of this node.

// askOwnPeerPort adds what the member of this node tells only its peers.
func (e *evidence) askOwnPeerPort(ctx context.Context, access ask.Access, opts cluster.Options) {
	n := e.known.Node
	if e.known.State == thisnode.Answers && (n.Operable() || hasPeerCA(n)) && access.AskPeer != nil && len(n.PeerURLs) > 0 {
		e.ownPeerPort = e.ports(access, opts).Ask(ctx, peerports.Peer{Name: e.own, PeerURLs: n.PeerURLs})
	}
	if e.ownPeerPort != nil && hasPeerCA(n) && etcd.IsCertificateAlert(e.ownPeerPort[0].Err) { // the advice depends on who else has the old CA
		e.otherPeerPorts = e.ports(access, opts).Ask(ctx, peerports.Others(n, e.listed())...)
	}
}

// hasPeerCA reports whether the peer port can reject a certificate that the client port accepts.
func hasPeerCA(n distro.Node) bool { return n.PeerTLS.CACert != "" && n.PeerTLS.CACert != n.TLS.CACert }

// findRejections notes who rejects the certificates of this node.
func (e *evidence) findRejections() {
	for _, m := range e.members.Members {
		if e.ShowsNodeCertificate && strings.Contains(m.Error, etcd.ErrCertificateRejected.Error()) {
			e.known.Rejections.AtClientPort = append(e.known.Rejections.AtClientPort, m.Label())
		}
	}
	peers := e.overview.Scan
	if e.ownPeerPort != nil && hasPeerCA(e.known.Node) {
		peers = slices.Concat(e.ownPeerPort, e.otherPeerPorts)
	}
	for _, seen := range peers {
		if seen.Tie.IsKnown() && etcd.IsCertificateAlert(seen.Err) {
			e.known.Rejections.AtPeerPort = append(e.known.Rejections.AtPeerPort, seen.Name)
		}
	}
}

// withLocalCause returns a problem of package verdict. That package cannot read the files of a node, so its steps for
// certificates, endpoints and slow syncs give way to those that the files allow.
func (e *evidence) withLocalCause(p problem.Problem) problem.Problem {
	isUnreached := !HasAnswer(e.members.Facts)
	hasShownCerts := func(m cluster.Member) bool { return m.Label() == p.Member && len(m.Certs) > 0 }
	isAboutCerts := p.Group == problem.GroupCerts || (isUnreached && slices.ContainsFunc(e.members.Members, hasShownCerts))
	isRejected := (p.Group == problem.GroupReach || p.Code == problem.ServesNoClients) && (isUnreached || slices.Contains(e.node.Rejections.AtClientPort, p.Member))
	inFiles := slices.IndexFunc(e.diagnosis.Findings, func(found problem.Problem) bool { return found.Code == p.Code })
	switch {
	case p.Code == problem.WrongPeerCertificate && p.Member == e.own && inFiles >= 0:
		return p.WithAdvice(e.diagnosis.Findings[inFiles].Advice)
	case verdict.BlamesDiskOrCPU(p) && e.diskOrCPU() != nil:
		return p.WithSteps(e.diskOrCPU()...)
	case isAboutCerts && e.diagnosis.RenewCA != nil:
		return e.members.DeferRestart(p.WithSteps(e.diagnosis.RenewCA...))
	case isRejected && e.node.LoadCA() != nil:
		return p.WithSteps(e.node.LoadCA()...)
	case p.Code == problem.CertificateExpires && p.Severity == problem.Warning:
		return e.members.DeferRestart(p.WithSteps(e.node.RenewalFor(p.Member)...))
	case p.Code == problem.CertificateExpires:
		return p.WithSteps(e.node.RenewalFor(p.Member)...)
	case p.Group == problem.GroupReach && isUnreached && e.UnreachedNext != "":
		return p.WithAdvice(hint.Text(e.UnreachedNext))
	}
	return p
}
