package watch

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
)

// Causes why a log cannot be continued. A new backup is needed, with which a new log begins.
var (
	// ErrCompacted means that the cluster has compacted changes that the log lacks, or those
	// that would prove that it continues the log.
	ErrCompacted = errors.New("the cluster has compacted revisions that the change log needs")
	// ErrHistory means that the cluster has another history than the log: it was restored
	// from a backup, or is another cluster.
	ErrHistory = errors.New("the cluster does not continue the history of the change log")
)

// CompactedError is ErrCompacted with the revision up to which the changes are lost.
type CompactedError struct{ Revision int64 }

func (e *CompactedError) Error() string {
	return fmt.Sprintf("%v: up to revision %d", ErrCompacted, e.Revision)
}

// Is makes every CompactedError match ErrCompacted.
func (e *CompactedError) Is(target error) bool { return target == ErrCompacted }

// Client is the part of *clientv3.Client that following a cluster needs. It must be connected
// to one member.
type Client interface {
	Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error)
	TimeToLive(ctx context.Context, id clientv3.LeaseID, opts ...clientv3.LeaseOption) (*clientv3.LeaseTimeToLiveResponse, error)
	MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error)
	ActiveConnection() *grpc.ClientConn
}

// Position is the end of a log, where it continues.
type Position struct {
	changelog.Origin                        // of the next segment
	LastTransaction  string                 // fingerprint of the revision before First, "" if unknown
	LastContent      string                 // as in a Manifest; a running writer also knows that of an encrypted log
	Proof            changelog.ContentProof // LastContent as the repository contains it
	LastMark         *changelog.Mark        // nil if there is none
	RaftOffset       *int64                 // nil if it is unknown
	Auth             mvccdb.Auth
	Timing           *changelog.Timing // nil if it is unknown
	// BehindSince is since when the clock of the writer has been behind LastMark. It is zero if it is not.
	BehindSince time.Time

	unreadLeases map[int64]bool // of archived keys; only the run that has archived the keys knows them
	times        markTimes      // of the run that has written the last mark; zero in another run
}

// SafeBacklog is the number of old revisions that a watch can read without slowing down the member.
const SafeBacklog = 5000

// AfterSegment returns the position after a segment.
func AfterSegment(m *changelog.Manifest) Position {
	at := m.Origin
	at.First, at.Previous = m.Last+1, m.StoredSHA256
	return Position{
		Origin: at, LastTransaction: m.LastTransaction, LastMark: m.NewestMark(), RaftOffset: m.RaftOffset, Auth: m.Auth,
		BehindSince: m.ClockBehindSince, Timing: m.Timing, LastContent: m.LastContent, Proof: m.ContentProof,
	}
}

// applying is the number of log entries whose revision etcd may show before it counts them as
// applied. After a restore, the offset is lower by the whole revision.
const applying = 1

// checkedMember is the member whose answers have shown that the cluster can continue a log.
type checkedMember struct {
	id     uint64
	offset int64 // see Manifest.RaftOffset
}

// checkCluster returns ErrHistory if the cluster has another ID than the log, is at an earlier
// revision, or has a shorter raft log. All answers must come from one member.
func (p Position) checkCluster(ctx context.Context, c Client) (m checkedMember, err error) {
	first, err := readStatus(ctx, c)
	if err != nil {
		return m, err
	}
	now, err := c.Get(ctx, readKey, clientv3.WithCountOnly()) // linearizable, so the member is up to date
	if err != nil {
		return m, fmt.Errorf("read the revision: %w", err)
	}
	last, err := readStatus(ctx, c)
	if err != nil {
		return m, err
	}
	after := int64(max(last.GetRaftAppliedIndex(), last.GetRaftIndex())) // after a raft snapshot, etcd shows an old applied index until the next entry
	revision := now.Header.GetRevision()
	m = checkedMember{now.Header.GetMemberId(), int64(first.GetRaftAppliedIndex()) - revision}
	if err := cmp.Or(checkMember(first.GetHeader().GetMemberId(), m.id), checkMember(last.GetHeader().GetMemberId(), m.id)); err != nil {
		return m, err
	}
	switch id := output.ID(now.Header.GetClusterId()); {
	case id != p.ClusterID:
		err = fmt.Errorf("%w: its ID is %s instead of %s", ErrHistory, id, p.ClusterID)
	case revision < p.First-1:
		err = fmt.Errorf("%w: it is at revision %d, but the change log ends at revision %d", ErrHistory, revision, p.First-1)
	case p.RaftOffset != nil && after-revision+applying < *p.RaftOffset:
		err = fmt.Errorf("%w: its raft log is too short, so it was restored from a backup", ErrHistory)
	}
	return m, err
}

// CheckWithoutWatch is the part of Check that works after any backlog, and after a compaction.
func (p Position) CheckWithoutWatch(ctx context.Context, c Client) error {
	ctx, cancel := context.WithTimeout(ctx, silence)
	defer cancel()
	_, err := p.checkCluster(ctx, c)
	return err
}

// ErrProxy means that a connection does not lead to a single process of etcd, so a check proves nothing about the watch.
var ErrProxy = errors.New("cannot archive through a gRPC proxy")

func refuseProxy(reason string) error {
	return hint.With(fmt.Errorf("%w: %s", ErrProxy, reason), "pass the client URLs of the members, or of a TCP load balancer, to --endpoints")
}

// checkMember returns ErrProxy if two member IDs differ.
func checkMember(got, want uint64) error {
	if got == want {
		return nil
	}
	return refuseProxy(fmt.Sprintf("different members answer at this endpoint: %s and %s", output.ID(want), output.ID(got)))
}

// readStatus returns the status of the member at the other end of the connection.
func readStatus(ctx context.Context, c Client) (*etcdserverpb.StatusResponse, error) {
	r, err := etcdserverpb.NewMaintenanceClient(c.ActiveConnection()).Status(ctx, &etcdserverpb.StatusRequest{})
	if err != nil {
		return nil, fmt.Errorf("read the raft index: %w", rpctypes.Error(err))
	}
	return r, nil
}

// readKey is a key for reads that only need the revision. It need not exist.
const readKey = "etcdkit-archive"

// prove returns the changes after the log if the first ones are its last transaction.
func (p Position) prove(ctx context.Context, c Client, changes []*mvccdb.Record) ([]*mvccdb.Record, error) {
	last := p.First - 1
	if seen, rest := cutTransaction(changes, last); p.follows(seen) {
		return rest, nil
	}
	// A compaction at the last revision keeps only a part of its transaction.
	if isCompacted(ctx, c, last-1) {
		return nil, fmt.Errorf("%w: revision %d can no longer be compared", ErrCompacted, last)
	}
	return nil, fmt.Errorf("%w: revision %d differs from the same revision in the change log", ErrHistory, last)
}

// follows reports whether the last transaction of the log is the one that was seen.
func (p Position) follows(seen *changelog.Sequence) bool {
	return seen.Fingerprint() == p.LastTransaction && (p.LastContent == "" || seen.ContentHash() == p.LastContent)
}

// after returns the position with the last transaction that was seen, if there is one.
func (p Position) after(seen *changelog.Sequence) Position {
	if seen.Events > 0 {
		p.LastTransaction, p.LastContent = seen.Fingerprint(), seen.ContentHash()
	}
	return p
}

// cutTransaction returns the first transaction and the changes after it. The transaction is empty if the
// changes begin with another revision.
func cutTransaction(changes []*mvccdb.Record, revision int64) (seen *changelog.Sequence, rest []*mvccdb.Record) {
	seen = changelog.NewSequence(revision)
	for len(changes) > 0 && changes[0].Rev.Main == revision && seen.Event(changes[0]) == nil {
		changes = changes[1:]
	}
	return seen, changes
}

// recordsOf returns the changes of a watch as etcd stores them. Events of one revision are in
// the order of their transaction.
func recordsOf(events []*mvccpb.Event) ([]*mvccdb.Record, error) {
	all := make([]*mvccdb.Record, 0, len(events))
	rev := mvccdb.Revision{}
	for _, e := range events {
		if main := e.GetKv().GetModRevision(); main == rev.Main {
			rev.Sub++
		} else {
			rev = mvccdb.Revision{Main: main}
		}
		r, err := recordOf(e, rev)
		if err != nil {
			return nil, fmt.Errorf("watch the cluster: revision %d: %w", rev.Main, err)
		}
		all = append(all, r)
	}
	return all, nil
}

func recordOf(e *mvccpb.Event, rev mvccdb.Revision) (*mvccdb.Record, error) {
	key := binary.BigEndian.AppendUint64(nil, uint64(rev.Main))
	key = binary.BigEndian.AppendUint64(append(key, '_'), uint64(rev.Sub))
	kv := e.GetKv()
	if e.GetType() == mvccpb.Event_DELETE {
		key, kv = append(key, 't'), &mvccpb.KeyValue{Key: kv.GetKey()}
	}
	value, err := proto.Marshal(kv)
	if err != nil {
		return nil, err
	}
	r, err := mvccdb.DecodeRecord(mvccdb.Element{RawKey: key, RawValue: value})
	return &r, err
}

// AfterIdle returns the position at the end of a log that has no segment after its base, or whose segments were pruned.
func AfterIdle(i *changelog.Idle) Position {
	return Position{
		ClusterID: i.ClusterID, Lineage: i.Lineage, First: i.Until.Revision + 1, Previous: i.Previous,
		LastTransaction: i.LastTransaction, LastContent: i.LastContent, Proof: i.ContentProof,
	}
}
