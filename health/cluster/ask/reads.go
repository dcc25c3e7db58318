package ask

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// ProbeKey is the key of test reads. It does not have to exist: etcd confirms a read with the
// other members before it looks for the key.
const ProbeKey = "health"

// readInterval is the longest time between two reads with Options.SpreadReads.
const readInterval = 500 * time.Millisecond

// readTurns yields whenever a read is due. Slow reads do not prolong the sample, unless there are too few of them.
func readTurns(ctx context.Context, opts cluster.Options) func(yield func() bool) {
	least := opts.Reads
	if least <= 0 {
		least = cluster.DefaultReads
	}
	var period time.Duration
	if opts.SpreadReads {
		period = opts.Sample
	}
	interval := min(readInterval, period/time.Duration(least))
	return func(yield func() bool) {
		end := time.Now().Add(period)
		for done := 0; done < least || time.Now().Before(end); done++ {
			next := time.Now().Add(interval)
			if !yield() {
				return
			}
			if pause := min(time.Until(next), time.Until(end)); pause > 0 {
				_ = sleep.For(ctx, pause) // the next read reports a cancellation
			}
		}
	}
}

// read measures linearizable reads through the member.
func (p *probe) read(ctx context.Context, opts cluster.Options) *cluster.Reads {
	if !opts.SpreadReads { // otherwise the reads take their time in a healthy cluster, too
		defer progress.Waiting(ctx, allMembers)()
	}
	var took []time.Duration
	reads := &cluster.Reads{}
	for range readTurns(ctx, opts) {
		start := time.Now()
		revision, err := p.readOnce(ctx, opts.RequestTimeout())
		other, isOther := errors.AsType[*otherMemberError](err)
		if isOther && !p.Listed && other.Cluster == p.who.cluster {
			err = nil // the endpoint belongs to the cluster, not to one member
		}
		if err != nil {
			reads.Error, reads.ByOther = err.Error(), isOther
			reads.Elsewhere = isOther && other.Cluster == p.who.cluster
			reads.ByLearner = etcd.RefusedByLearner(err)
			break // without quorum, every further read would time out too
		}
		took, reads.Revision = append(took, time.Since(start)), revision
	}
	reads.Count = len(took)
	if len(took) == 0 {
		return reads
	}
	reads.Denied = reads.Revision == 0
	if reads.Denied && p.Listed {
		reads.Revision = p.revisionAfterRead(ctx, opts.RequestTimeout())
	}
	slices.Sort(took)
	reads.MinSeconds = took[0].Seconds()
	reads.MedianSeconds = took[len(took)/2].Seconds()
	reads.MaxSeconds = took[len(took)-1].Seconds()
	return reads
}

// revisionAfterRead returns the revision of a member that has confirmed a read and then denied it, or 0.
func (p *probe) revisionAfterRead(ctx context.Context, timeout time.Duration) int64 {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := p.client.Status(ctx, p.Endpoint)
	if err != nil || resp.Header.GetMemberId() != p.ID {
		return 0
	}
	return resp.Header.GetRevision()
}

// confirmReads reads once more through a member that has served reads. A failure replaces the earlier result.
func (p *probe) confirmReads(ctx context.Context, opts cluster.Options) {
	if !p.Reads.Served() {
		return
	}
	opts.Reads, opts.SpreadReads = 1, false
	if again := p.read(ctx, opts); again.Error != "" {
		p.Reads = again
		return
	}
	p.Reads.Count++
}

func (p *probe) readOnce(ctx context.Context, timeout time.Duration) (revision int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	found, err := p.client.Get(ctx, ProbeKey)
	if err == nil {
		return found.Header.GetRevision(), nil
	}
	if !DeniedAfterRead(err) {
		return 0, err
	}
	// A refusal does not contain a member ID, so behind a load balancer it can come from
	// another member. Listing the members is also linearizable, needs no permissions, and
	// returns the ID.
	if _, err := p.client.MemberList(ctx); err != nil && !Denied(err) {
		return 0, err
	}
	return 0, nil
}

// DeniedAfterRead reports whether the member refused access after the other members had
// confirmed the read. A refusal by a proxy does not count.
func DeniedAfterRead(err error) bool {
	for _, known := range []error{rpctypes.ErrPermissionDenied, rpctypes.ErrUserEmpty, rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision} {
		if etcd.Is(err, known) {
			return true
		}
	}
	return false
}

// Denied reports whether the error is a refusal for lack of permissions, which means that the
// member or its proxy answered.
func Denied(err error) bool {
	for _, known := range []error{
		rpctypes.ErrPermissionDenied, rpctypes.ErrUserEmpty, rpctypes.ErrInvalidAuthToken,
		rpctypes.ErrAuthFailed, rpctypes.ErrAuthOldRevision,
	} {
		if etcd.Is(err, known) {
			return true
		}
	}
	switch status.Code(err) {
	case codes.PermissionDenied, codes.Unauthenticated:
		return true
	default:
		return false
	}
}
