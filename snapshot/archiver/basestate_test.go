package archiver_test

import (
	"context"
	"encoding/binary"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// withBucket calls fn with a bucket of the database in a data directory.
func withBucket(t *testing.T, dataDir, name string, fn func(*bolt.Bucket) error) {
	t.Helper()
	db, err := bolt.Open(dbfile.PathIn(dataDir), 0o600, nil)
	fail(t, err)
	fail(t, errors.Join(db.Update(func(tx *bolt.Tx) error { return fn(tx.Bucket([]byte(name))) }), db.Close()))
}

// editBucket restarts the member with a changed database.
func (r *rig) editBucket(name string, edit func(*bolt.Bucket) error) {
	r.t.Helper()
	snapshottest.Take(r.t, r.client) // commits the database
	m := r.servers.Members[0]
	m.Kill()
	withBucket(r.t, m.DataDir, name, edit)
	m.Start()
	r.client = etcdtest.Client(r.t, r.servers.Endpoints()...)
}

func (r *rig) raiseAlarm(alarm pb.AlarmType, member uint64) (disarm func()) {
	send := func(action pb.AlarmRequest_AlarmAction) {
		_, err := pb.NewMaintenanceClient(r.client.ActiveConnection()).Alarm(r.t.Context(), &pb.AlarmRequest{Action: action, MemberID: member, Alarm: alarm})
		fail(r.t, err)
	}
	send(pb.AlarmRequest_ACTIVATE)
	return func() { send(pb.AlarmRequest_DEACTIVATE) }
}

func TestABaseOfACorruptClusterKeepsItsAlarm(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.write(3)
	disarm := r.raiseAlarm(pb.AlarmType_CORRUPT, 0)
	r.once()
	disarm()
	written := r.attach("key", 0)
	r.once()
	if got := r.restoreAs(written, snapshottest.Single(t.TempDir())).Report.State.Alarms; len(got) != 1 {
		t.Errorf("the restore has the alarms %v, want CORRUPT", got)
	}
}

// The alarm CORRUPT makes the data of a member doubtful, and so a base from it.
func TestLongACorruptMemberIsAvoidedAndItsBaseReplaced(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 2)
	start(t, r.Options)
	r.awaitLog()
	usual := r.saveBackup()
	id, err := strconv.ParseUint(usual.MemberID, 16, 64)
	fail(t, err)
	disarm := r.raiseAlarm(pb.AlarmType_CORRUPT, id)
	r.awaitReport("has the alarm CORRUPT")
	if r.saveBackup().MemberID == usual.MemberID {
		t.Error("the backup comes from the corrupt member")
	}
	r.Source.Endpoints = []string{usual.Endpoint}
	saved, err := snapshot.Save(t.Context(), r.Source, r.Repository, r.Save)
	fail(t, err)
	if !strings.Contains(strings.Join(saved.Warnings, " "), "CORRUPT") {
		t.Errorf("no warning about the only endpoint: %q", saved.Warnings)
	}
	disarm()
	etcdtest.Until(t, "a new base", func(context.Context) bool { return len(r.bases()) == 5 })
}

// The tests have no etcd 3.4, so this one imitates the answer of a member that has such peers.
// Members with etcd 3.4 crash on a request through raft that they do not know.
func TestLongUsersAreNotReadDuringAnUpgradeFrom34(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRigOf(t, etcdtest.ServerOptions{Program: reference.Etcd35})
	var upgraded atomic.Bool
	answer := func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, send grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if strings.HasSuffix(method, "/Downgrade") && !upgraded.Load() {
			return rpctypes.ErrGRPCInvalidDowngradeTargetVersion
		}
		return send(ctx, method, request, reply, conn, opts...)
	}
	r.Dial = func(_ context.Context, endpoint string) (archiver.Client, error) {
		return dialThrough(endpoint, answer)
	}
	r.once()
	for _, done := range []bool{false, true} {
		upgraded.Store(done)
		r.once()
		if n := r.metric(`grpc_server_started_total{grpc_method="AuthStatus",grpc_service="etcdserverpb.Auth",grpc_type="unary"}`); n > 0 != done {
			t.Errorf("upgraded: %t: %g requests for the users", done, n)
		}
	}
}

// Alarms have no history, so the alarm of a base can be outdated at the restored revision.
func TestAPutInTheLogDisarmsTheAlarmOfTheBase(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.attach("large", 0)
	disarm := r.raiseAlarm(pb.AlarmType_NOSPACE, 1)
	r.once()
	deleted := r.delete("large")
	disarm()
	written := r.attach("small", 0)
	r.once()
	for revision, want := range map[int64]int{deleted: 1, written: 0} {
		if got := r.restoreAs(revision, snapshottest.Single(t.TempDir())).Report.State.Alarms; len(got) != want {
			t.Errorf("revision %d has the alarms %v, want %d", revision, got, want)
		}
	}
}

// etcd writes a checkpoint only after 5 minutes, so the test writes it.
func TestALeaseCheckpointOnlyAppliesToItsOwnRevision(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.attach("leased", r.lease)
	key := binary.BigEndian.AppendUint64(nil, uint64(r.lease))
	raw, err := proto.Marshal(&leasepb.Lease{ID: int64(r.lease), TTL: 3600, RemainingTTL: 600})
	fail(t, err)
	r.editBucket("lease", func(b *bolt.Bucket) error { return b.Put(key, raw) })
	r.once()
	r.once()
	for later, want := range []int64{600, 0} {
		var lease leasepb.Lease
		restored := r.restoreAs(r.bases()[0].Revision+int64(later), snapshottest.Single(t.TempDir()))
		withBucket(t, restored.DataDir, "lease", func(b *bolt.Bucket) error { return proto.Unmarshal(b.Get(key), &lease) })
		if lease.TTL != 3600 || lease.RemainingTTL != want {
			t.Errorf("%d revisions after the base: %v, want %d of 3600 seconds", later, &lease, want)
		}
	}
}

func TestABacklogFromABaseShowsChangedUsers(t *testing.T) {
	t.Parallel()
	r := newRigWithSpool(t)
	r.MaxBacklog = 10
	_, err := r.client.RoleAdd(t.Context(), "new")
	fail(t, err)
	r.write(30)
	r.once()
	if all := r.segments(); len(r.bases()) != 2 || !all[len(all)-1].ChangedSince(r.bases()[0].Auth) {
		t.Error("want a second base, and a log that shows the new role")
	}
}

// etcd before 3.5.16 removes a deletion if it compacts exactly that revision. The test does this by hand.
// No watch may wait for such a change, and no comparison may require it.
func TestLongACompactedLastDeletionLeavesTheArchiveFreshAndGood(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	r.Connect = nil // a lock would be a later change
	r.create("key", 5)
	r.once()
	last := r.delete("key4")
	r.once()
	_, err := r.client.Compact(t.Context(), last, clientv3.WithCompactPhysical())
	fail(t, err)
	r.editBucket("key", func(b *bolt.Bucket) error {
		deletion, _ := b.Cursor().Last()
		return b.Delete(deletion)
	})
	start(t, r.Options)
	etcdtest.Until(t, "an archive that continues after a new base", func(context.Context) bool {
		all := r.bases()
		return len(all) == 2 && r.endOf().After(all[1].CompletedAt())
	})
	links, err := verify.Log(t.Context(), r.Repository, "", verify.Options{Now: time.Now, Scratch: t.TempDir()})
	fail(t, err)
	if links[0].To == "" || links[0].Result != repository.ResultOK {
		t.Errorf("%+v, want a good link between both bases", links[0])
	}
}
