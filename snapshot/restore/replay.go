package restore

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"math"
	"time"

	"github.com/coreos/go-semver/semver"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/pkg/v3/wait"
	"go.etcd.io/etcd/server/v3/auth"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3alarm"
	"go.etcd.io/etcd/server/v3/etcdserver/apply"
	"go.etcd.io/etcd/server/v3/etcdserver/cindex"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// Settings of etcd's packages while they apply a log.
const (
	unlimitedQuota = -1        // an entry is applied even if the database exceeds the quota
	minLeaseTTL    = 2         // seconds; that of etcd with its default election timeout
	commitInterval = time.Hour // only the code in this file commits
	compactBatch   = 10_000
)

// Replayed describes the entries of the write-ahead log that a restore applied.
type Replayed struct {
	Entries      uint64 // number of entries that the database did not contain
	From, To     uint64 // index of the first and the last of these entries
	BeyondCommit uint64 // number of these entries that the log did not record as committed
	Memberships  int    // number of these entries that changed the membership, which a restore replaces
	Torn         bool   // the last record of the log was incomplete, and was dropped

	digest [sha256.Size]byte
}

// unapplied describes the entries that the database does not contain.
func unapplied(ctx context.Context, l *dbfile.LogState) (*Replayed, error) {
	r := &Replayed{Entries: l.Unapplied(), BeyondCommit: l.BeyondCommit(), Torn: l.Torn}
	if r.Entries == 0 {
		return r, nil
	}
	r.From, r.To = l.Applied+1, l.Last
	sum := sha256.New()
	if err := l.Entries(ctx, l.Applied, func(e *raftpb.Entry) error { hashEntry(sum, e); return nil }); err != nil {
		return nil, err
	}
	sum.Sum(r.digest[:0])
	return r, nil
}

// replayLog applies the entries that the database at path does not contain. It
// uses etcd's own code, so each entry has the same effect as in a member, or is
// refused as in a member. Nothing else changes the data: leases do not expire,
// and the cluster version changes only if an entry sets it.
func replayLog(ctx context.Context, l *dbfile.LogState, path string, log *zap.Logger) (*Replayed, error) {
	r, err := unapplied(ctx, l)
	if err != nil || r.Entries == 0 {
		return r, err
	}
	failed := embedded.NewFailure()
	log = log.WithOptions(zap.WithFatalHook(failed), zap.WithPanicHook(failed))
	r.Memberships, err = embedded.Guard(failed, func() (int, error) { return applyEntries(ctx, l, path, log) }, func(int) {})
	if err != nil {
		return nil, fmt.Errorf("apply the write-ahead log: %w", err)
	}
	return r, nil
}

// applyEntries applies the entries of l that the database at path does not
// contain. It returns the number of entries that changed the membership. A panic
// of etcd's packages becomes an error with the index of the entry.
func applyEntries(ctx context.Context, l *dbfile.LogState, path string, log *zap.Logger) (memberships int, err error) {
	at := l.Applied
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("entry %d: %v", at, p)
		}
	}()
	a, err := newApplier(path, l, log)
	if err != nil {
		return 0, err
	}
	err = l.Entries(ctx, l.Applied, func(e *raftpb.Entry) error {
		at = e.GetIndex()
		return a.apply(e)
	})
	if err == nil {
		err = a.finishCompaction(ctx)
	}
	if err == nil {
		cindex.UpdateConsistentIndexForce(a.be.BatchTx(), l.Last, l.LastTerm)
	}
	return a.memberships, errors.Join(err, a.close())
}

// hashEntry adds an entry to sum. Logs with different entries get different
// hashes.
func hashEntry(sum hash.Hash, e *raftpb.Entry) {
	var head [28]byte
	binary.BigEndian.PutUint64(head[0:], e.GetIndex())
	binary.BigEndian.PutUint64(head[8:], e.GetTerm())
	binary.BigEndian.PutUint32(head[16:], uint32(e.GetType()))
	binary.BigEndian.PutUint64(head[20:], uint64(len(e.GetData())))
	sum.Write(head[:])
	sum.Write(e.GetData())
}

// applier consists of those parts of an etcd server that apply entries.
type applier struct {
	log         *zap.Logger
	be          backend.Backend
	lessor      lease.Lessor
	kv          mvcc.WatchableKV
	auth        auth.AuthStore
	cluster     *membership.RaftCluster
	uber        apply.UberApplier
	waiting     wait.Wait
	memberships int
}

// newApplier opens a database as an etcd server does when it starts.
func newApplier(path string, l *dbfile.LogState, log *zap.Logger) (*applier, error) {
	cfg := backend.DefaultBackendConfig(log)
	// The restore syncs the file at its end. No commit runs in the background,
	// because an error there could not be returned.
	cfg.Path, cfg.UnsafeNoFsync, cfg.BatchInterval = path, true, commitInterval
	a := &applier{log: log, be: backend.New(cfg), waiting: wait.New()}
	a.cluster = membership.NewCluster(log)
	a.cluster.SetID(types.ID(l.MemberID), types.ID(l.ClusterID))
	a.cluster.SetBackend(schema.NewMembershipBackend(log, a.be))
	a.cluster.Recover(ignoreVersion)
	// The lessor must exist before the keys, which attach themselves to its
	// leases. It is never promoted, so no lease expires.
	a.lessor = lease.NewLessor(log, a.be, a.cluster, lease.LessorConfig{MinLeaseTTL: minLeaseTTL})
	a.kv = mvcc.New(log, a.be, a.lessor, mvcc.StoreConfig{CompactionBatchLimit: compactBatch, CompactionSleepInterval: time.Microsecond})
	tokens, err := auth.NewTokenProvider(log, "", nil, 0)
	if err != nil {
		return nil, err
	}
	a.auth = auth.NewAuthStore(log, schema.NewAuthBackend(log, a.be), tokens, bcrypt.DefaultCost)
	alarms, err := v3alarm.NewAlarmStore(log, schema.NewAlarmBackend(log, a.be))
	if err != nil {
		return nil, err
	}
	a.uber = apply.NewUberApplier(apply.ApplierOptions{
		Logger: log, KV: a.kv, AlarmStore: alarms, AuthStore: a.auth, Lessor: a.lessor, Cluster: a.cluster,
		RaftStatus: raftOf{l}, SnapshotServer: noSnapshots{}, ConsistentIndex: cindex.NewFakeConsistentIndex(l.Applied),
		TxnModeWriteWithSharedBuffer: true, Backend: a.be, QuotaBackendBytesCfg: unlimitedQuota, WarningApplyDuration: math.MaxInt64,
	})
	return a, nil
}

// apply applies one entry, like etcd's applyEntryNormal. It only counts changes
// of the membership.
func (a *applier) apply(e *raftpb.Entry) error {
	switch e.GetType() {
	case raftpb.EntryNormal:
	case raftpb.EntryConfChange, raftpb.EntryConfChangeV2:
		a.memberships++
		return nil
	default:
		return fmt.Errorf("entry %d has the unknown type %s", e.GetIndex(), e.GetType())
	}
	if len(e.GetData()) == 0 {
		return nil // a leader begins its term with an empty entry
	}
	var request pb.InternalRaftRequest
	if err := proto.Unmarshal(e.GetData(), &request); err != nil {
		return a.applyV2(e)
	}
	if request.ClusterMemberAttrSet != nil {
		a.memberships++
		return nil
	}
	apply.Apply(a.log, e, a.uber, a.waiting, membership.ApplyBoth)
	return nil
}

// applyV2 applies a request of etcd's v2 API. The database contains the cluster
// version that such a request sets, but no keys of this API.
func (a *applier) applyV2(e *raftpb.Entry) error {
	v, err := dbfile.ClusterVersionOf(e)
	if err != nil {
		return err
	}
	if v != nil {
		a.cluster.SetVersion(v, ignoreVersion, membership.ApplyBoth)
	} else {
		a.memberships++
	}
	return nil
}

// finishCompaction waits for the last compaction that an entry requested, or that
// the member had begun.
func (a *applier) finishCompaction(ctx context.Context) error {
	done, err := a.kv.Compact(traceutil.TODO(), beforeAnyCompaction)
	if !errors.Is(err, mvcc.ErrCompacted) {
		return fmt.Errorf("wait for the compaction: %w", err)
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// beforeAnyCompaction is a revision that is always compacted already. A request
// to compact it only waits for earlier compactions.
const beforeAnyCompaction = -1

// close commits all changes and closes the database.
func (a *applier) close() error {
	err := a.kv.Close()
	err = errors.Join(err, a.auth.Close())
	a.lessor.Stop()
	a.be.ForceCommit()
	return errors.Join(err, a.be.Close())
}

func ignoreVersion(*zap.Logger, *semver.Version) {}

// raftOf implements the raft status of etcd's packages. The member is the leader,
// and has applied the complete log.
type raftOf struct{ log *dbfile.LogState }

func (r raftOf) MemberID() types.ID     { return types.ID(r.log.MemberID) }
func (r raftOf) Leader() types.ID       { return types.ID(r.log.MemberID) }
func (r raftOf) CommittedIndex() uint64 { return r.log.Last }
func (r raftOf) AppliedIndex() uint64   { return r.log.Last }
func (r raftOf) Term() uint64           { return r.log.LastTerm }

// noSnapshots ignores requests for a raft snapshot. The restore writes one
// itself.
type noSnapshots struct{}

func (noSnapshots) ForceSnapshot() {}
