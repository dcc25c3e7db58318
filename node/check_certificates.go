package node

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// hasUsableCertificates refuses a procedure that would change the node, and then wait in vain for its start. The
// refusal does not mention --force, which cannot make the start succeed.
func (m *Machine) hasUsableCertificates(ctx context.Context, p *Plan) error {
	faults := m.startFaults(ctx, p)
	if faults.Certificates == nil {
		return nil
	}
	evidence := "this node cannot work with its certificates: " + strings.Join(faults.Certificates, "; ")
	if m.forcesStart(p) {
		p.warn("%s", evidence)
		return nil
	}
	next := hint.Steps{{Why: "then check the cluster, which may need no " + string(p.Job.Procedure), Command: checkHealth().Command}}
	if name := string(p.Job.Procedure); p.Job.Procedure == Start || p.Job.Procedure == Restart {
		repeat := hint.Steps{{Where: hint.On(hint.ThisNode), Why: "repeat the " + name, Command: hint.ShellLine("etcdkit", "node", name)}}
		next = append(repeat, thisnode.AfterReissue(ctx, m.Root, m.withClientTLS())...)
	}
	return hint.WithSteps(refuse("%s", evidence), slices.Concat(faults.Reissue, next)...)
}

// adviseOnTLS adds the next step to a refusal if a member runs, but has failed the TLS handshake. No restore repairs that.
func adviseOnTLS(refusal error, failed peerports.Scan) error {
	if !slices.ContainsFunc(failed, func(a answer) bool { return etcd.IsTLSError(a.Err) }) {
		return refusal
	}
	return hint.WithSteps(refusal, hint.Step{
		Where: hint.On(hint.EachNode), Why: "check the certificates, because a member runs but fails the TLS handshake", Command: checkHealth().Command,
	})
}

// diagnosed returns the answers of some endpoints with the causes that gRPC hides.
func (m *Machine) diagnosed(ctx context.Context, endpoints []string, answers peerports.Scan) peerports.Scan {
	return atOnce(endpoints, func(endpoint string) answer {
		a := answers[slices.Index(endpoints, endpoint)]
		a.Err = etcd.Diagnose(ctx, m.Client.At(endpoint), a.Err)
		return a
	})
}
