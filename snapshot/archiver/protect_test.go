package archiver_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// useBucket makes a bucket the repository.
func (r *rig) useBucket(server *s3test.Server, bucket string) {
	r.t.Helper()
	server.Setenv(r.t)
	var err error
	r.Repository, err = store.Open(r.t.Context(), "s3://"+bucket+"/", store.Options{Endpoint: server.URL})
	fail(r.t, err)
}

func protectFor(d time.Duration) func() store.Lock {
	return func() store.Lock { return store.Lock{Until: time.Now().Add(d).UTC().Truncate(time.Second)} }
}

// Segments are useless without their base, so it is locked for as long as they are.
func TestLongLockedSegmentsGetALockedBase(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r, server := newRig(t, 1), s3test.Start(t, s3test.Options{Versioning: true})
	r.useBucket(server, server.LockedBucket(t))
	r.once()
	for _, step := range []struct {
		lock, baseEvery time.Duration
		bases           int
	}{{time.Hour, time.Hour, 2}, {time.Hour, time.Hour, 2}, {48 * time.Hour, time.Hour, 3}, {48 * time.Hour, 2 * time.Hour, 4}} {
		r.write(2)
		r.Protect, r.BaseEvery = protectFor(step.lock), step.baseEvery
		r.once()
		all := r.bases()
		last := all[len(all)-1]
		lock, err := r.Repository.Locked(t.Context(), last.Key(last.Data))
		fail(t, err)
		if len(all) != step.bases || lock.Until.Before(r.Protect().Until) {
			t.Errorf("locks of %s: %d bases, the last one locked until %s; want %d", step.lock, len(all), lock.Until, step.bases)
		}
	}
}

// Otherwise, a week would be 40,000 objects.
// A pack is locked for as long as its segments before these are deleted, so merging never shortens a lock.
func TestLongLockedSegmentsAreMergedIntoALockedPack(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r, server := newRig(t, 1), s3test.Start(t, s3test.Options{Versioning: true})
	r.useBucket(server, server.LockedBucket(t))
	r.Protect = protectFor(48 * time.Hour)
	last := int64(0)
	for range 5 {
		last = r.write(2)
		r.once()
	}
	all := r.segments()
	needed, err := r.Repository.Locked(t.Context(), all[len(all)-2].DataKey())
	fail(t, err)
	log := &changelog.Log{Repository: r.Repository, ClusterID: all[0].ClusterID, CanLock: true}
	if removed, err := log.Merge(t.Context(), time.Now().Add(2*time.Hour), "00000001"); err != nil || removed < 2 {
		t.Fatalf("removed %d of %d segments: %v", removed, len(all), err)
	}
	objects, err := r.Repository.List(t.Context(), changelog.Folder(log.ClusterID)+"0")
	fail(t, err)
	for _, o := range objects {
		if lock, err := r.Repository.Locked(t.Context(), o.Key); err != nil || lock.Until.Before(needed.Until.Add(-time.Minute)) {
			t.Errorf("%s is locked until %s, want %s: %v", o.Key, lock.Until, needed.Until, err)
		}
	}
	r.checkEnd(last)
}

// A service manager restarts the run again and again.
func TestABucketWithoutLocksGetsOneBase(t *testing.T) {
	t.Parallel()
	r, server := newRig(t, 1), s3test.Start(t, s3test.Options{Versioning: true})
	r.useBucket(server, server.Bucket(t))
	r.Protect = protectFor(time.Hour)
	for range 3 {
		if err := archiver.Run(t.Context(), r.Options); err == nil || !strings.Contains(err.Error(), "lock") {
			t.Errorf("%v, want an error about the lock", err)
		}
	}
	if n := len(r.bases()); n != 1 || r.reported("gap") {
		t.Errorf("%d bases, want 1 and no gap: %q", n, r.events)
	}
}

func TestAStandbyFailsOnABucketWithoutLocks(t *testing.T) {
	t.Parallel()
	r, server := newRig(t, 1), s3test.Start(t, s3test.Options{Versioning: true})
	r.useBucket(server, server.Bucket(t))
	stop := start(t, r.Options)
	r.awaitLog()
	r.Protect = protectFor(time.Hour)
	ended := make(chan error, 1)
	go func() { ended <- archiver.Run(t.Context(), r.Options) }()
	etcdtest.Until(t, "a standby", func(context.Context) bool { return r.reported("on standby") })
	fail(t, stop())
	etcdtest.Until(t, "the end of the standby", func(context.Context) bool { return len(ended) > 0 })
	if err := <-ended; !errors.Is(err, snapshot.ErrNotLocked) || len(r.bases()) != 1 {
		t.Errorf("%v and %d bases, want an error about the lock and 1", err, len(r.bases()))
	}
}

// A run that is killed between an upload and its lock leaves such a segment.
func TestTheNextRunLocksTheLastSegment(t *testing.T) {
	t.Parallel()
	r, server := newRig(t, 1), s3test.Start(t, s3test.Options{Versioning: true})
	r.useBucket(server, server.LockedBucket(t))
	r.once()
	r.write(2)
	r.once()
	all := r.segments()
	r.Protect = protectFor(time.Hour)
	r.once()
	if lock, err := r.Repository.Locked(t.Context(), all[len(all)-1].DataKey()); err != nil || lock.Until.IsZero() {
		t.Errorf("%+v, %v; want a lock", lock, err)
	}
}

// refusingLocks is a repository whose first requests for a lock fail.
type refusingLocks struct {
	store.Store
	failures atomic.Int64
}

func (r *refusingLocks) SetLock(ctx context.Context, key string, lock store.Lock) error {
	if r.failures.Add(-1) >= 0 {
		return store.ErrUnreachable
	}
	return r.Store.SetLock(ctx, key, lock)
}

func TestLongALockThatFailsIsSetLater(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r, server := newRig(t, 1), s3test.Start(t, s3test.Options{Versioning: true})
	r.useBucket(server, server.LockedBucket(t))
	repo, opts := &refusingLocks{Store: r.Repository}, r.Options
	repo.failures.Store(3)
	opts.Repository, opts.Protect = repo, protectFor(time.Hour)
	start(t, opts)
	r.awaitReport("locked base")
	r.awaitArchived(r.write(1))
	keys := []string{r.segments()[0].DataKey()}
	for _, base := range r.bases() {
		keys = append(keys, base.Key(base.Data))
	}
	for _, key := range keys {
		etcdtest.Until(t, "the lock of "+key, func(ctx context.Context) bool {
			lock, err := r.Repository.Locked(ctx, key)
			return err == nil && !lock.Until.IsZero()
		})
	}
	if len(keys) != 2 {
		t.Errorf("%d bases, want 1", len(keys)-1)
	}
}

// A run that is killed between the locks of a base leaves its manifest without one.
func TestAPartlyLockedBaseIsReplaced(t *testing.T) {
	t.Parallel()
	r, server := newRig(t, 1), s3test.Start(t, s3test.Options{Versioning: true})
	r.useBucket(server, server.LockedBucket(t))
	r.once()
	base := r.bases()[0]
	fail(t, r.Repository.SetLock(t.Context(), base.Key(base.Data), protectFor(48*time.Hour)()))
	r.Protect = protectFor(time.Hour)
	r.once()
	if len(r.bases()) != 2 {
		t.Errorf("no new base was saved: %q", r.events)
	}
}

func TestASegmentIsLockedBeforeItIsListed(t *testing.T) {
	t.Parallel()
	r, server := newRig(t, 1), s3test.Start(t, s3test.Options{Versioning: true})
	r.useBucket(server, server.LockedBucket(t))
	opts := r.Options
	opts.Repository, opts.Protect = neverListed{r.Repository}, protectFor(time.Hour)
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { _ = archiver.Run(ctx, opts) }) // may fail, because it does not find its bases
	r.awaitLog()
	etcdtest.Until(t, "a lock", func(ctx context.Context) bool {
		lock, err := r.Repository.Locked(ctx, r.segments()[0].Key())
		return err == nil && !lock.Until.IsZero()
	})
}
