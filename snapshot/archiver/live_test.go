package archiver_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// delete deletes a key, and returns the revision of that.
func (r *rig) delete(key string) int64 {
	r.t.Helper()
	deleted, err := r.client.Delete(r.t.Context(), key)
	fail(r.t, err)
	if deleted.Deleted != 1 {
		r.t.Fatalf("deleted %d keys %s, want 1", deleted.Deleted, key)
	}
	fail(r.t, r.ledger.Record(r.t.Context(), r.client, deleted.Header.Revision))
	return deleted.Header.Revision
}

// With a full database, etcd refuses new leases, and with them the lock of the archive. The active run continues, and so
// does one that replaces it.
func TestLongArchivingContinuesWithoutSpace(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRigOf(t, etcdtest.ServerOptions{Flags: []string{"--quota-backend-bytes=16000000"}})
	holder := r.startProcess()
	first := r.awaitLog()
	for i := range 4 {
		_, err := r.client.Put(t.Context(), fmt.Sprint("x/", i), "y")
		fail(t, err)
	}
	value := strings.Repeat("x", 1<<20)
	for {
		_, err := r.client.Put(t.Context(), "full", value)
		if errors.Is(err, rpctypes.ErrNoSpace) {
			break
		}
		fail(t, err)
	}
	r.awaitArchived(r.delete("x/0"))

	start(t, r.Options)
	etcdtest.Until(t, "a standby", func(context.Context) bool { return r.reported("on standby") })
	once := r.Options
	once.Once = true
	if err := archiver.Run(t.Context(), once); !errors.Is(err, archiver.ErrActive) {
		t.Errorf("a third run: %v, want ErrActive", err)
	}
	end := r.delete("x/1")
	r.awaitArchived(end)
	if r.reported("without a lock") {
		t.Errorf("two runs are active: %q", r.events)
	}
	holder.Kill()
	end = r.delete("x/2")
	etcdtest.Until(t, "a report", func(context.Context) bool { return r.reported("archiving without a lock") })
	r.awaitArchived(end)
	r.checkComplete(first, end)
	r.checkSome(end-1, 1)

	now := r.delete("full")
	_, err := r.client.Compact(t.Context(), now, clientv3.WithCompactPhysical())
	fail(t, err)
	_, err = r.client.Defragment(t.Context(), r.servers.Endpoints()[0])
	fail(t, err)
	_, err = r.client.AlarmDisarm(t.Context(), &clientv3.AlarmMember{})
	fail(t, err)
	etcdtest.Until(t, "the lock", func(context.Context) bool { return r.reported("now holds the lock") })
	r.awaitArchived(r.write(1))
}

// watchers returns the number of watches that a member serves.
func (r *rig) watchers() int {
	r.t.Helper()
	return int(metricOf(r.t, r.servers.Endpoints()[0], "etcd_debugging_mvcc_watcher_total"))
}

// While the spool is full, nothing is received, because the changes would use up the memory. The log then continues
// as after any backlog.
// Changes that were already received wait for room, because etcd may have compacted them since.
func TestLongAFullSpoolEndsTheWatch(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	repo := &unreliable{Store: r.Repository}
	r.Repository, r.Spool, r.MaxSpool, r.MaxBytes, r.MaxBacklog = repo, t.TempDir(), 10_000, 2_000, 50
	start(t, r.Options)
	first := r.awaitLog()
	if n := r.watchers(); n != 1 {
		t.Errorf("%d watches, want 1", n)
	}
	repo.down.Store(true)
	etcdtest.Until(t, "a full spool", func(context.Context) bool { r.write(5); return r.reported("the spool is full") })
	etcdtest.Until(t, "the end of the watch", func(context.Context) bool { return r.watchers() == 0 })
	end := r.write(100)
	if n := r.watchers(); n != 0 {
		t.Errorf("%d watches while the spool is full", n)
	}
	repo.down.Store(false)
	r.awaitArchived(end)
	end = r.write(5)
	r.awaitArchived(end)
	if !r.reported("behind") || r.reported("gap") {
		t.Errorf("want a base because of the backlog, and no gap: %q", r.events)
	}
	r.checkComplete(first, end)
	r.checkSome(first, 8)
}

// A transaction is never torn, whatever its size.
func TestLongAHugeTransactionIsOneSegment(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	start(t, r.Options)
	r.awaitLog()
	const some = 20_000
	for i := range hugeKeys / some {
		etcdtest.Fill(t, r.client, fmt.Sprintf("huge/%03d/", i), some, 10)
	}
	before := r.revision()
	r.awaitArchived(before)
	end := before + 1
	if _, err := r.client.Delete(t.Context(), "huge/", clientv3.WithPrefix()); err != nil && !errors.Is(err, rpctypes.ErrTimeout) { // a busy member may answer too late
		t.Fatal(err)
	}
	etcdtest.Until(t, "the deletion", func(context.Context) bool { return r.revision() == end })
	r.awaitArchived(end)
	r.awaitArchived(r.write(1))
	if changes := r.checkComplete(before, end); changes != hugeKeys {
		t.Errorf("the log has %d changes, want %d", changes, hugeKeys)
	}
	for revision, want := range map[int64]int{end - 1: hugeKeys, end: 0} {
		if got := strings.Count(r.restore(revision), "huge/"); got != want {
			t.Errorf("revision %d has %d keys, want %d", revision, got, want)
		}
	}
}

// useS3 moves the repository into a bucket.
func (r *rig) useS3(server *s3test.Server, bucket string) {
	r.t.Helper()
	server.Setenv(r.t)
	repo, err := store.Open(r.t.Context(), "s3://"+bucket+"/prod/", store.Options{Endpoint: server.URL, RetryFor: time.Second, StallTimeout: time.Minute})
	fail(r.t, err)
	r.Repository = repo
}

// Locked objects cannot be deleted, so neither pruning nor merging removes them.
func TestTheArchiveIsLocked(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	server := s3test.Start(t, s3test.Options{Versioning: true})
	r.useS3(server, server.LockedBucket(t))
	until := time.Now().Add(24 * time.Hour)
	r.Protect = func() store.Lock { return store.Lock{Until: until} }
	stop := start(t, r.Options)
	first := r.awaitLog()
	end := r.write(10)
	r.awaitArchived(end)
	fail(t, stop())

	// The server may still work on a cancelled replacement of idle.json, and lists its temporary file until then.
	var objects []store.Object
	etcdtest.Until(t, "a listing without temporary files", func(ctx context.Context) bool {
		var err error
		objects, err = r.Repository.List(ctx, "")
		fail(t, err)
		return !slices.ContainsFunc(objects, func(o store.Object) bool { return strings.Contains(o.Key, ".sgwtmp.") })
	})
	var log []store.Object
	for _, o := range objects {
		if strings.HasSuffix(o.Key, "/idle.json") || strings.HasSuffix(o.Key, "/index.zst") { // are replaced again and again
			continue
		}
		want := until.Add(archiver.DefaultBaseEvery) // a base outlasts the segments that need it
		if strings.Contains(o.Key, "/log/") {
			log, want = append(log, o), until
		}
		if lock, err := r.Repository.Locked(t.Context(), o.Key); err != nil || lock.Until.Before(want.Add(-time.Second)) {
			t.Errorf("%s is locked until %s, %v; want %s", o.Key, lock.Until, err, want)
		}
	}
	last := r.segments()[0]
	trimmed, err := changelog.Trim(t.Context(), r.Repository, last.ClusterID, log, changelog.TrimOptions{UpTo: end + 1, Lineages: []string{last.Lineage}, Now: time.Now()})
	if err != nil || trimmed.Locked != len(log) || trimmed.Objects != 0 {
		t.Errorf("%+v, %v; want %d locked objects", trimmed, err, len(log))
	}
	merging := &changelog.Log{Repository: r.Repository, ClusterID: last.ClusterID, Lineage: last.Lineage}
	if removed, err := merging.Merge(t.Context(), time.Now().Add(2*time.Hour), "0123abcd"); err != nil || removed != 0 {
		t.Errorf("merged %d locked segments, %v", removed, err)
	}
	r.checkComplete(first, end)
	r.checkSome(first, 4)
}

// The watch of a run without a user continues after auth enable.
func TestARunWithoutAUserNoticesAuthentication(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.Interval, r.Connect = time.Hour, nil // the segment stays open; a lock would need a user, too
	start(t, r.Options)
	etcdtest.Until(t, "a base", func(context.Context) bool { return len(r.bases()) > 0 })
	etcdtest.Until(t, "a known state of the users", func(ctx context.Context) bool {
		_, err := r.Repository.Stat(ctx, changelog.Folder(r.bases()[0].ClusterID)+"idle.json")
		return err == nil
	})
	r.write(1)
	etcdtest.EnableAuth(t, r.client, "secret")
	r.awaitReport("authentication was turned on")
	if all := r.segments(); len(all) == 0 || !all[len(all)-1].AuthEnabled {
		t.Error("the last segment does not say that authentication is on")
	}
}
