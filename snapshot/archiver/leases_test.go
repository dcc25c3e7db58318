package archiver_test

import (
	"encoding/binary"
	"testing"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// grantAgain revokes lease 7 if it exists, and grants its ID with another time to live.
func (r *rig) grantAgain(ttl int64) {
	r.t.Helper()
	_, _ = r.client.Revoke(r.t.Context(), 7)
	_, err := pb.NewLeaseClient(r.client.ActiveConnection()).LeaseGrant(r.t.Context(), &pb.LeaseGrantRequest{ID: 7, TTL: ttl})
	fail(r.t, err)
}

// attach writes a key with a lease, and returns the revision.
func (r *rig) attach(key string, id clientv3.LeaseID) int64 {
	r.t.Helper()
	put, err := r.client.Put(r.t.Context(), key, "", clientv3.WithLease(id))
	fail(r.t, err)
	return put.Header.Revision
}

// unknown stands for a time to live that a restore reports as unknown.
const unknown = 0

// checkTTL restores a revision at which only this lease has keys.
func (r *rig) checkTTL(revision int64, id clientv3.LeaseID, want int64) {
	r.t.Helper()
	restored := r.restoreAs(revision, snapshottest.Single(r.t.TempDir()))
	db, err := bolt.Open(dbfile.PathIn(restored.DataDir), 0o600, &bolt.Options{ReadOnly: true})
	fail(r.t, err)
	defer db.Close()
	var lease leasepb.Lease
	fail(r.t, db.View(func(tx *bolt.Tx) error {
		return proto.Unmarshal(tx.Bucket([]byte("lease")).Get(binary.BigEndian.AppendUint64(nil, uint64(id))), &lease)
	}))
	if reported := restored.Rewound.UnknownLeases; (want == unknown && (reported != 1 || lease.TTL != 60)) || (want != unknown && (reported > 0 || lease.TTL != want)) {
		r.t.Errorf("revision %d: the time to live is %d, and %d are reported as unknown; want %d", revision, lease.TTL, reported, want)
	}
}

func TestALeaseThatIsGrantedAgainGetsItsNewTimeToLive(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.grantAgain(1000)
	r.attach("leased", 7) // in the base
	start(t, r.Options)
	r.awaitLog()
	for _, ttl := range []int64{2000, 3000} {
		r.grantAgain(ttl)
		revision := r.attach("leased", 7)
		r.awaitArchived(revision)
		r.checkTTL(revision, 7, ttl)
	}
}

// Each run reads the lease only after all steps.
// An answer about a lease describes the present, and a client can grant its own ID again. A time to live therefore applies only
// since the oldest key that still has the lease.
func TestLongTheTimeToLiveOfAnotherGrantIsNeverRestored(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r, want := newRig(t, 1), map[int64]int64{}
	r.Connect = nil // a lock would have a lease, too
	use := func(ttl, restored int64) {
		r.grantAgain(ttl)
		want[r.attach("leased", 7)] = restored
	}
	use(1000, 1000)
	r.once()
	use(2000, unknown) // the base has the first grant, and the cluster has the third
	use(3000, 3000)
	want[r.attach("second", 7)] = 3000
	r.once()
	use(4000, unknown) // the log has the third grant, and the cluster has none
	_, err := r.client.Revoke(t.Context(), 7)
	fail(t, err)
	r.once()
	use(5000, unknown)
	r.grantAgain(6000) // without a key
	r.once()
	for revision, ttl := range want {
		r.checkTTL(revision, 7, ttl)
	}
}

// A lock has a key only for a moment, but its lease has an ID that is never repeated.
func TestALeaseOfEtcdIsKnownWithoutAKey(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.Connect = nil
	r.write(1)
	r.once()
	lease, err := r.client.Grant(t.Context(), 1000)
	fail(t, err)
	first := r.attach("lock", lease.ID)
	r.delete("lock")
	r.once()
	second := r.attach("lock", lease.ID)
	_, err = r.client.Revoke(t.Context(), lease.ID)
	fail(t, err)
	r.once()
	r.checkTTL(first, lease.ID, 1000)
	r.checkTTL(second, lease.ID, 1000)
}
