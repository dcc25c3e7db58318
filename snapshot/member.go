package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// Timeouts of the requests that select a member.
const (
	askTimeout     = 5 * time.Second
	metricsTimeout = 2 * time.Second
)

// probeKey is the key that is read to test a member. It does not need to exist.
const probeKey = "health"

// Client is the part of *clientv3.Client that a save uses. It is connected to one endpoint.
type Client interface {
	Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error)
	Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error)
	MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error)
	ActiveConnection() *grpc.ClientConn
	Close() error
}

// Source is the cluster from which a snapshot is taken.
type Source struct {
	Endpoints []string
	Dial      func(ctx context.Context, endpoint string) (Client, error)
	// Timeout is the time that the user allows for an answer, or 0. A save waits that long for a member that may be starting.
	Timeout time.Duration
	// Avoid is the ID of a member with other work. It is only used if no other member is as healthy.
	Avoid uint64
	// Presumed, if set, is the ID of a cluster that only may be the one that the user means. Save refuses it unless the
	// repository is empty, or has backups of it.
	Presumed uint64
	// Explain, if set, returns an error that explains why a member cannot be used.
	Explain func(ctx context.Context, endpoint string, err error) error
	// Defragmenting, if set, reports whether a member is currently being defragmented.
	Defragmenting func(ctx context.Context, endpoint string) (bool, error)
}

// position is a place in the log of a cluster. It is zero if it is unknown, as without quorum.
type position struct{ index, term uint64 }

// candidate is a member with its answers.
type candidate struct {
	endpoint string
	client   Client
	name     string // "" if it is unknown
	status   *clientv3.StatusResponse
	quorum   bool  // true if it served a linearizable read
	revision int64 // lowest revision that it can have
	busy     bool  // it is being defragmented and may not answer until that ends
	avoided  bool  // see Source.Avoid
	err      error // why it cannot be used

	unexamined string               // why its snapshot was not examined
	flawless   *mvccdb.Flawless     // set if its snapshot has passed a fullCheck
	zeroed     *mvccdb.ZeroedValues // the values with zeros in its snapshot; nil if they are unknown
	replaced   bool                 // after the snapshot, it answered with older data, or for another cluster
	after      position             // of the cluster, after the snapshot and after the earlier backups were read
}

// candidates decides which member a save takes. It asks every endpoint, and returns the
// members that can serve a snapshot, the best first, and the failed ones. The caller must
// close the clients.
func (s Source) candidates(ctx context.Context, stall time.Duration) (usable, failed []*candidate, err error) {
	if len(s.Endpoints) == 0 {
		return nil, nil, errors.New("save snapshot: no endpoints")
	}
	all := s.askUntilOneAnswers(ctx, stall)
	if err := context.Cause(ctx); err != nil {
		return nil, nil, errors.Join(err, closeAll(all))
	}
	clusters := map[string]string{}
	for _, c := range all {
		if c.err != nil {
			failed = append(failed, c)
			continue
		}
		usable = append(usable, c)
		clusters[output.ID(c.status.Header.GetClusterId())] = c.endpoint
	}
	if len(clusters) > 1 {
		err := fmt.Errorf("save snapshot: the endpoints belong to different clusters: %s", describeClusters(clusters))
		return nil, nil, errors.Join(hint.With(err, "set --endpoints to members of one cluster"), closeAll(usable))
	}
	awaitQuorum(ctx, usable)
	slices.SortStableFunc(usable, compareCandidates)
	return usable, failed, nil
}

// askUntilOneAnswers asks every endpoint. A silent member does not delay the save from another one. But if none answers, it
// waits up to stall for one that accepts connections, because a member answers nothing while it is being defragmented.
func (s Source) askUntilOneAnswers(ctx context.Context, stall time.Duration) []*candidate {
	start := time.Now()
	left := func(c *candidate) time.Duration {
		if etcd.AcceptsConnections(c.err) {
			return stall - time.Since(start)
		}
		if _, isDown := errors.AsType[*etcd.UnreachableError](c.err); isDown {
			return s.Timeout - time.Since(start)
		}
		return 0
	}
	for timeout := askTimeout; ; {
		all := s.askAll(ctx, timeout)
		if ctx.Err() != nil || slices.ContainsFunc(all, func(c *candidate) bool { return c.err == nil }) {
			return all
		}
		longest := left(slices.MaxFunc(all, func(a, b *candidate) int { return cmp.Compare(left(a), left(b)) }))
		if longest <= 0 {
			return all
		}
		timeout = max(askTimeout, min(s.Timeout, longest))
	}
}

// askAll asks the endpoints at the same time, and explains their errors.
func (s Source) askAll(ctx context.Context, timeout time.Duration) []*candidate {
	defer progress.Waiting(ctx, "a member to answer")()
	all := make([]*candidate, len(s.Endpoints))
	var wg sync.WaitGroup
	for i, endpoint := range s.Endpoints {
		wg.Go(func() {
			c := s.ask(ctx, endpoint, timeout)
			if c.err != nil && s.Explain != nil {
				c.err = s.Explain(ctx, endpoint, c.err)
			}
			if c.err != nil && c.busy {
				c.err = hint.Replace(c.err, "the member is being defragmented, and answers when that ends; save again later, or raise --stall-timeout")
			}
			all[i] = c
		})
	}
	wg.Wait()
	return all
}

// awaitQuorum repeats the quorum read if it has failed on all members, as long as one of them knows a leader.
//
// A member without quorum loses its leader within an election timeout. So such a member is only slow, for example on a
// starved machine, and its backup must not be marked as one without quorum.
func awaitQuorum(ctx context.Context, members []*candidate) {
	const rounds = 5
	for range rounds {
		if slices.ContainsFunc(members, func(c *candidate) bool { return c.quorum }) {
			return
		}
		var wg sync.WaitGroup
		for _, c := range members {
			if c.status.Leader != 0 && !c.status.IsLearner {
				wg.Go(func() { c.probeAgain(ctx) })
			}
		}
		wg.Wait()
	}
}

// probeAgain renews the status of a member, and repeats the quorum read if the member still has a leader.
func (c *candidate) probeAgain(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	status, err := c.client.Status(ctx, c.endpoint)
	isSameMember := err == nil && status.Header.GetMemberId() == c.status.Header.GetMemberId()
	if !isSameMember || status.Header.GetClusterId() != c.status.Header.GetClusterId() {
		return
	}
	c.status = status
	if status.Leader != 0 {
		c.probe(ctx)
	}
}

func describeClusters(clusters map[string]string) string {
	var parts []string
	for cluster, endpoint := range clusters {
		parts = append(parts, endpoint+" belongs to "+cluster)
	}
	slices.Sort(parts)
	return strings.Join(parts, ", ")
}

// compareCandidates sorts the best candidate first. Members with quorum come before those
// without, intact members before corrupt ones, and voting members before learners. Of the members with quorum, those that are
// being defragmented come last, after the avoided one. Followers come before the leader, which has more work.
// Then the most advanced member comes first.
func compareCandidates(a, b *candidate) int {
	leads := func(c *candidate) bool { return c.quorum && c.status.Leader == c.status.Header.GetMemberId() }
	return cmp.Or(
		trueLast(b.quorum, a.quorum),
		trueLast(a.isCorrupt(), b.isCorrupt()),
		trueLast(a.status.IsLearner, b.status.IsLearner),
		trueLast(a.quorum && a.busy, b.quorum && b.busy),
		trueLast(a.avoided, b.avoided),
		trueLast(leads(a), leads(b)),
		cmp.Compare(b.revision, a.revision),
		cmp.Compare(b.status.RaftAppliedIndex, a.status.RaftAppliedIndex),
	)
}

// isCorrupt reports whether an alarm says that the member has wrong data.
func (c *candidate) isCorrupt() bool {
	return slices.Contains(etcd.CorruptMembers(c.status.Errors), c.status.Header.GetMemberId())
}

// isReliable reports whether a backup of the member counts as a good one.
func (c *candidate) isReliable() bool { return c.quorum && !c.isCorrupt() }

func closeAll(all []*candidate) error {
	var errs []error
	for _, c := range all {
		if c.client != nil {
			errs = append(errs, c.client.Close())
		}
	}
	return errors.Join(errs...)
}

// ask checks whether a member responds, and whether it has quorum.
func (s Source) ask(ctx context.Context, endpoint string, timeout time.Duration) *candidate {
	c := &candidate{endpoint: endpoint}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	client, err := s.Dial(ctx, endpoint)
	if err != nil { // the client may then be a nil pointer
		c.err = err
		return c
	}
	c.client = client
	var look sync.WaitGroup
	defer look.Wait()
	if s.Defragmenting != nil {
		look.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, metricsTimeout)
			defer cancel()
			busy, err := s.Defragmenting(ctx, endpoint)
			c.busy = busy && err == nil // the metrics of some members are not accessible
		})
	}
	c.status, c.err = c.client.Status(ctx, endpoint)
	if c.err != nil {
		c.err = errors.Join(c.err, c.client.Close())
		c.client = nil
		return c
	}
	c.revision, c.avoided = c.status.Header.GetRevision(), c.status.Header.GetMemberId() == s.Avoid
	look.Go(func() { c.name = c.askName(ctx) })
	if !c.status.IsLearner {
		c.probe(ctx)
	}
	return c
}

// probe checks whether the member has quorum, with a linearizable read. Later reads from
// the same member are at least as new as every write that was acknowledged before.
func (c *candidate) probe(ctx context.Context) {
	resp, err := c.client.Get(ctx, probeKey, clientv3.WithCountOnly())
	switch {
	case err == nil:
		c.quorum, c.revision = true, resp.Header.GetRevision()
	case errors.Is(err, rpctypes.ErrPermissionDenied):
		c.quorum = true // a member only returns this after a successful quorum read
	}
}

// isStillAt reports whether the cluster has committed nothing after a position, whose term may be unknown.
//
// It asks anew, because c.status is from before the quorum read. A member acknowledges a write before it raises its
// applied index, and a follower hears of the write later still. Only after the quorum read does the status
// cover every acknowledged write.
func (c *candidate) isStillAt(ctx context.Context, p position) bool {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	status, err := c.client.Status(ctx, c.endpoint)
	if err != nil || p.index == 0 {
		return false
	}
	hasSameTerm := p.term == 0 || p.term == status.RaftTerm
	return hasSameTerm && p.index == max(status.RaftIndex, status.RaftAppliedIndex)
}

// awaitDefrag asks a member again that did not answer during a defragmentation, which does
// not mean that it lacks quorum.
func (c *candidate) awaitDefrag(ctx context.Context, patience time.Duration) {
	if !c.busy || c.quorum || c.status.IsLearner {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	c.probe(ctx)
}

// openStream opens the snapshot stream.
func (c *candidate) openStream(ctx context.Context) (receiver, error) {
	return pb.NewMaintenanceClient(c.client.ActiveConnection()).Snapshot(ctx, &pb.SnapshotRequest{}, grpc.ForceCodecV2(newPieceCodec()))
}

// askName returns the name of the member, or "" if it is unknown.
func (c *candidate) askName(ctx context.Context) string {
	resp, err := c.client.MemberList(ctx, clientv3.WithSerializable())
	if err != nil {
		return ""
	}
	for _, m := range resp.Members {
		if m.ID == c.status.Header.GetMemberId() {
			return m.Name
		}
	}
	return ""
}

// recordRevisionAfter records the revision after the snapshot, and the log index and raft
// term. Without quorum it records the revision of the member itself. It returns an error if the member that sent the snapshot is gone.
func (c *candidate) recordRevisionAfter(ctx context.Context, m *repository.Manifest) error {
	read, revision := errors.New("no quorum"), int64(0)
	if c.quorum {
		ctx, cancel := context.WithTimeout(ctx, askTimeout) // a member that has lost quorum uses all of this time
		defer cancel()
		var resp *clientv3.GetResponse
		resp, read = c.client.Get(ctx, probeKey, clientv3.WithCountOnly())
		if read == nil {
			revision = resp.Header.GetRevision()
		}
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	status, err := c.client.Status(ctx, c.endpoint)
	if err != nil {
		return err
	}
	revision = max(revision, status.Header.GetRevision())
	c.replaced = revision < m.EarliestRevision() || status.Header.GetClusterId() != c.status.Header.GetClusterId()
	if c.replaced {
		return errors.New("the member has other data now")
	}
	m.RevisionAfter = revision
	if read == nil { // the member has applied everything that was committed before
		c.after = position{status.RaftAppliedIndex, status.RaftTerm}
		if status.RaftIndex > status.RaftAppliedIndex { // after a raft snapshot, both numbers are outdated until the next entry
			c.after = position{index: status.RaftIndex}
		}
	}
	return nil
}

// MemberError explains why a member could not provide a snapshot.
type MemberError struct {
	Endpoint string
	Err      error
}

func (e *MemberError) Error() string {
	text := e.Err.Error()
	if strings.HasPrefix(text, e.Endpoint) {
		return text
	}
	return e.Endpoint + ": " + text
}

func (e *MemberError) Unwrap() error { return e.Err }

// trueLast compares two conditions like cmp.Compare: false comes first.
func trueLast(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
