package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/diagnosis"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Findings returns what a node command has left undone, for health. It needs no Lock, and changes nothing.
func (m *Machine) Findings(ctx context.Context, state diagnosis.State) []health.Problem {
	warning := func(evidence, next string) []health.Problem {
		return []health.Problem{{Severity: health.Warning, Check: diagnosis.KindNode, Evidence: evidence, Next: next}}
	}
	if m.Etcd.Manager == distro.Unmanaged && m.APIServer.Manager == distro.Unmanaged {
		return nil
	}
	const held = "the API server of this node is held stopped"
	isStopped := exists(m.APIServer.StoppedManifest()) || exists(m.APIServer.StopFile())
	apiServerIsHeld := isStopped && isHeld(m.APIServer)
	job, _, err := m.openJob(ctx)
	switch {
	case err != nil && !errors.Is(err, fs.ErrPermission):
		return warning("the job of a node command is unreadable: "+err.Error(), hint.Of(err))
	case job != nil:
		evidence := fmt.Sprintf("the %s is unfinished", job)
		if apiServerIsHeld {
			evidence += ", and " + held
		}
		return warning(evidence, "unless the command is still running, "+job.ways().String())
	case apiServerIsHeld && !isHeld(m.Etcd): // a stopped etcd is a problem of its own, with the same next step
		return warning(held, hint.Steps{{Why: "on this node, start it", Command: startCommand}}.String())
	case state == diagnosis.Answers:
		return m.learnerFinding(ctx)
	}
	return nil
}

// learnerFinding reports a learner that no command is going to promote, as after a rejoin that was given up. Its client
// port does not tell: a learner refuses to list the members there.
func (m *Machine) learnerFinding(ctx context.Context) []health.Problem {
	if !m.Operable() {
		return nil
	}
	own := m.own(m.ask(ctx, Peer{PeerURLs: m.PeerURLs}).members)
	if !own.Learner {
		return nil
	}
	promote := hint.Steps{{
		Why:     "unless it is still joining, or is meant to stay a learner, promote it on another node that runs",
		Command: hint.ShellLine("etcdkit", "member", "promote", output.ID(own.ID)),
	}}
	const evidence = "the member of this node is a learner, so it takes no writes"
	return []health.Problem{{Severity: health.Info, Check: diagnosis.KindNode, Evidence: evidence, Next: promote.String()}}
}

// AddRemoval adds to the diagnosis of a silent etcd that its peers no longer list it. etcd says so in its messages,
// but those may be unreadable or gone, and a restart would not help.
func (m *Machine) AddRemoval(ctx context.Context, r *diagnosis.Result) {
	if !m.Operable() {
		return
	}
	brief, cancel := context.WithTimeout(ctx, m.Client.DialTimeout)
	defer cancel()
	answered, _ := m.askAll(brief, m.peers(ctx))
	if len(answered) == 0 {
		return
	}
	peer, isUnknown := m.identity(ctx).unknownTo(answered)
	if !isUnknown {
		return
	}
	r.Why = strings.TrimPrefix(r.Why+"; "+describeUnknown(peer), "; ")
	r.Next = m.adviseOnRemoval().Or(r.Next...)
}
