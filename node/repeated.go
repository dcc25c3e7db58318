package node

import (
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// notRepeated says what a restore costs if the node already has a cluster from the same source.
//
// An operator whose session has dropped repeats the command in order to finish it, so that is refused while the cluster
// works. After a command that has ended, a repetition may be intended, and gets a warning.
func (m *Machine) notRepeated(source Source) precondition {
	return func(ctx context.Context, p *Plan) error {
		if source.IsOwnData || p.Job.hasChanged() {
			return nil
		}
		earlier := m.restoreOfData(ctx)
		if earlier == nil {
			return nil
		}
		isSameData := source.WasReadBy != nil && source.WasReadBy(earlier)
		wasInterrupted := p.Job.closes != nil && p.Job.closes.Stamp == earlier.Stamp
		isSameCommand := wasInterrupted && earlier.Source == p.Job.Source
		if !isSameData && !isSameCommand {
			return nil
		}
		const cost = "the %s has already succeeded with this source; a second restore loses all writes since then"
		if wasInterrupted && !m.Force && m.serves(ctx) {
			return hint.WithSteps(refuse(cost, earlier), keepOrRepeat(earlier)...)
		}
		p.warn(cost, earlier)
		return nil
	}
}

// restoreOfData returns the restore that has made the cluster of this node, or nil.
func (m *Machine) restoreOfData(ctx context.Context) *Job {
	jobs, cluster := records(m.Root), m.files().Identity(ctx).Cluster
	i := slices.IndexFunc(jobs, func(j *Job) bool {
		return j.Procedure == Restore && j.IsDone(distro.PlaceData) && j.ClusterID == cluster
	})
	if i < 0 {
		return nil
	}
	return jobs[i]
}

func (m *Machine) serves(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	return m.checkQuorum(ctx) == nil
}

func keepOrRepeat(earlier *Job) hint.Steps {
	save := hint.ShellLine("etcdkit", "snapshot", "save", "restored-"+output.ID(earlier.ClusterID)+".db")
	return hint.Steps{finishRestore()}.Or(
		hint.Step{If: "you want to discard those writes", Why: "save them", Command: save},
		hint.Step{Where: hint.On(hint.ThisNode), Why: "stop etcd, and then repeat the restore", Command: stopCommand},
	)
}

// finishRestore is the step for a restore that has started everything. Unlike the restore itself, it is safe to repeat.
func finishRestore() hint.Step {
	return hint.Step{Where: hint.On(hint.ThisNode), Why: "keep the restored cluster, and finish the restore", Command: startCommand}
}

// afterStart returns the next steps of "node start". If that ends an interrupted restore, which can be nil, and no node
// has joined since, they are those that the restore could not print.
func (m *Machine) afterStart(ctx context.Context, ended *Job, own peerports.Data) hint.Steps {
	endsRestore := ended != nil && ended.Procedure == Restore && ended.IsDone(distro.PlaceData)
	if endsRestore && ended.ClusterID == own.Cluster && m.isAlone(ondisk.PeersOf(m.files().Members(ctx))) {
		return m.afterRestore(ended, m.RejoinThroughThisNode())
	}
	return hint.Steps{checkHealth()}
}
