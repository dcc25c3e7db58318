// Package replay applies entries of a WAL to a database file. It uses etcd's own code, so each entry has the same
// effect as in a member, or is refused as in a member. Nothing else changes the data: leases do not expire, and the
// cluster version changes only if an entry sets it.
package replay

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/coreos/go-semver/semver"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/version"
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

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Settings of etcd's packages.
const (
	unlimitedQuota = -1        // an entry is applied even if the database exceeds the quota
	minLeaseTTL    = 2         // seconds; that of etcd with its default election timeout
	commitInterval = time.Hour // only the code in this file commits
	commitBytes    = 32 << 20  // of entries, which stay in memory until a commit
	compactBatch   = 10_000
)

// Applier consists of those parts of an etcd server that apply entries.
type Applier struct {
	log     *zap.Logger
	be      backend.Backend
	lessor  lease.Lessor
	kv      mvcc.WatchableKV
	auth    auth.AuthStore
	cluster *membership.RaftCluster
	uber    apply.UberApplier
	waiting wait.Wait

	last        wal.Position // of the last call of Apply
	pending     int          // bytes since the last commit
	memberships int
}

// Run opens the database at path, which must have been checked, and calls feed. Then it finishes a compaction that
// was begun, and closes the database without a sync. A panic or a fatal error of etcd's packages becomes an error.
func Run(ctx context.Context, path string, log *zap.Logger, feed func(*Applier) error) error {
	failed := embedded.NewFailure()
	a := &Applier{log: log.WithOptions(zap.WithFatalHook(failed), zap.WithPanicHook(failed)), waiting: wait.New()}
	_, err := embedded.Guard(failed, func() (struct{}, error) { return struct{}{}, a.run(ctx, path, feed) }, func(struct{}) {})
	return err
}

func (a *Applier) run(ctx context.Context, path string, feed func(*Applier) error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("entry %d: %v", a.last.Index, p)
		}
	}()
	if err := a.open(path); err != nil {
		return err
	}
	if err = feed(a); err == nil {
		err = a.finishCompaction(ctx)
	}
	if err == nil && a.last.Index > 0 {
		cindex.UpdateConsistentIndexForce(a.be.BatchTx(), a.last.Index, a.last.Term)
	}
	return errors.Join(err, a.close())
}

// open opens a database as an etcd server does when it starts.
func (a *Applier) open(path string) error {
	log := a.log
	cfg := backend.DefaultBackendConfig(log)
	// No commit runs in the background, because an error there could not be returned.
	cfg.Path, cfg.UnsafeNoFsync, cfg.BatchInterval = path, true, commitInterval
	a.be = backend.New(cfg)
	a.cluster = membership.NewCluster(log)
	a.cluster.SetBackend(schema.NewMembershipBackend(log, a.be))
	a.cluster.Recover(ignoreVersion)
	// The lessor must exist before the keys, which attach themselves to its
	// leases. It is never promoted, so no lease expires.
	a.lessor = lease.NewLessor(log, a.be, a.cluster, lease.LessorConfig{MinLeaseTTL: minLeaseTTL})
	a.kv = mvcc.New(log, a.be, a.lessor, mvcc.StoreConfig{CompactionBatchLimit: compactBatch, CompactionSleepInterval: time.Microsecond})
	tokens, err := auth.NewTokenProvider(log, "", nil, 0)
	if err != nil {
		return err
	}
	a.auth = auth.NewAuthStore(log, schema.NewAuthBackend(log, a.be), tokens, bcrypt.DefaultCost)
	alarms, err := v3alarm.NewAlarmStore(log, schema.NewAlarmBackend(log, a.be))
	if err != nil {
		return err
	}
	a.uber = apply.NewUberApplier(apply.ApplierOptions{
		Logger: log, KV: a.kv, AlarmStore: alarms, AuthStore: a.auth, Lessor: a.lessor, Cluster: a.cluster,
		RaftStatus: noRaft{}, SnapshotServer: noRaft{}, ConsistentIndex: cindex.NewFakeConsistentIndex(0),
		TxnModeWriteWithSharedBuffer: true, Backend: a.be, QuotaBackendBytesCfg: unlimitedQuota, WarningApplyDuration: math.MaxInt64,
	})
	return nil
}

// Apply applies one entry, like etcd's applyEntryNormal. It only counts changes of the membership.
func (a *Applier) Apply(e *raftpb.Entry) error {
	a.last = wal.Position{Index: e.GetIndex(), Term: e.GetTerm()}
	if t := e.GetType(); t == raftpb.EntryConfChange || t == raftpb.EntryConfChangeV2 {
		a.memberships++
		return nil
	}
	r, err := wal.Decode(e)
	switch {
	case err != nil:
		return err
	case r.V2 != nil:
		return a.applyV2(r)
	case r.V3 == nil: // a leader begins its term with an empty entry
	case r.V3.ClusterMemberAttrSet != nil:
		a.memberships++
	default:
		apply.Apply(a.log, e, a.uber, a.waiting, membership.ApplyBoth)
		a.pending += len(e.GetData())
		if a.pending > commitBytes {
			a.be.ForceCommit()
			a.pending = 0
		}
	}
	return nil
}

// applyV2 applies a request of etcd's v2 API. The database contains the cluster
// version that such a request sets, but no keys of this API.
func (a *Applier) applyV2(r wal.Request) error {
	v, err := r.ClusterVersion()
	if v != nil {
		a.cluster.SetVersion(v, ignoreVersion, membership.ApplyBoth)
	} else if r.V2.Path != "" {
		a.memberships++
	}
	return err
}

// Execute applies a request that is not the next entry of the log. etcd may refuse it.
func (a *Applier) Execute(r *pb.InternalRaftRequest) {
	a.uber.Apply(&apply.InternalRaftRequestWrapper{InternalRaftRequest: r, SkipRangeExecution: true}, membership.ApplyBoth)
}

// Memberships returns the number of entries that would have changed the membership.
func (a *Applier) Memberships() int { return a.memberships }

// Revision returns the current revision.
func (a *Applier) Revision() int64 { return a.kv.Rev() }

// SetMembers stores the members of the cluster, and what a member derives from them and from the cluster version.
func (a *Applier) SetMembers(members []mvccdb.Member) {
	stored, conf := schema.NewMembershipBackend(a.log, a.be), new(raftpb.ConfState)
	old := a.cluster.MemberIDs()
	tx := a.be.BatchTx()
	tx.LockOutsideApply()
	for _, id := range old {
		tx.UnsafeDelete(schema.Members, schema.BackendMemberKey(id))
	}
	tx.Unlock()
	for _, m := range members {
		stored.MustSaveMemberToBackend(&membership.Member{
			ID:       types.ID(m.ID),
			PeerURLs: m.PeerURLs, IsLearner: m.Learner,
			Name: m.Name, ClientURLs: m.ClientURLs,
		})
		if m.Learner {
			conf.Learners = append(conf.Learners, m.ID)
		} else {
			conf.Voters = append(conf.Voters, m.ID)
		}
	}
	tx.LockOutsideApply()
	defer tx.Unlock()
	v := a.cluster.Version()
	if len(conf.Voters) > 0 && v != nil && !v.LessThan(version.V3_5) {
		schema.MustUnsafeSaveConfStateToBackend(a.log, tx, conf)
	}
	if v != nil && !v.LessThan(version.V3_6) && schema.UnsafeReadStorageVersion(tx) == nil {
		schema.UnsafeSetStorageVersion(tx, v)
	}
}

// finishCompaction waits for the last compaction that an entry requested, or that
// the member had begun.
func (a *Applier) finishCompaction(ctx context.Context) error {
	const beforeAnyCompaction = -1 // a request to compact it only waits for earlier compactions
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

// close commits all changes and closes the database.
func (a *Applier) close() error {
	err := a.kv.Close()
	err = errors.Join(err, a.auth.Close())
	a.lessor.Stop()
	a.be.ForceCommit()
	return errors.Join(err, a.be.Close())
}

func ignoreVersion(*zap.Logger, *semver.Version) {}

// noRaft replaces raft. etcd's packages ask it only for the headers of responses, and for a raft snapshot.
type noRaft struct{}

func (noRaft) MemberID() types.ID     { return 0 }
func (noRaft) Leader() types.ID       { return 0 }
func (noRaft) CommittedIndex() uint64 { return 0 }
func (noRaft) AppliedIndex() uint64   { return 0 }
func (noRaft) Term() uint64           { return 0 }
func (noRaft) ForceSnapshot()         {}
