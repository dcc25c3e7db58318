package ask

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

const replicationInterval = 50 * time.Millisecond

// replicate checks whether the learners receive new entries. A learner that is cut off still
// reports its leader, and shows no lag while nobody writes. Therefore replicate first commits an
// entry that changes nothing: listing the alarms goes through the log. It returns the error of that.
func replicate(ctx context.Context, probes []*probe, opts cluster.Options) error {
	learners := slices.DeleteFunc(slices.Clone(probes), func(p *probe) bool { return !p.Listed || !p.Learner || p.Status == nil })
	if len(learners) == 0 {
		return nil
	}
	committed, err := commitIndex(ctx, probes, opts)
	each(learners, func(p *probe) {
		p.Replication = &cluster.Replication{Committed: committed, Applied: p.Status.Applied}
		if err != nil {
			p.Replication.Error = err.Error()
			return
		}
		p.follow(ctx, opts)
	})
	return err
}

// commitIndex commits an entry through a voter that is alive, and returns that voter's raft
// index afterwards.
func commitIndex(ctx context.Context, probes []*probe, opts cluster.Options) (uint64, error) {
	i := slices.IndexFunc(probes, func(p *probe) bool { return p.Speaks() })
	if i < 0 {
		return 0, fmt.Errorf("no voter is alive to commit an entry")
	}
	ctx, cancel := context.WithTimeout(ctx, opts.RequestTimeout())
	defer cancel()
	if _, err := probes[i].client.AlarmList(ctx); err != nil && !Denied(err) {
		return 0, fmt.Errorf("commit an entry: %w", err)
	}
	status, err := probes[i].client.Status(ctx, probes[i].Endpoint)
	if err != nil {
		return 0, fmt.Errorf("read the commit index: %w", err)
	}
	return status.RaftIndex, nil
}

// follow waits until the learner has applied the committed entries, or until the timeout.
func (p *probe) follow(ctx context.Context, opts cluster.Options) {
	ctx, cancel := context.WithTimeout(ctx, opts.RequestTimeout())
	defer cancel()
	for {
		err := p.status(ctx)
		if err != nil {
			p.Replication.Error = err.Error()
			return
		}
		p.Replication.Applied = p.Status.Applied
		if p.Replication.Applied >= p.Replication.Committed {
			return
		}
		if sleep.For(ctx, replicationInterval) != nil {
			return
		}
	}
}
