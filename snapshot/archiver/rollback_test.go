package archiver_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// longLeases keeps a lock alive however long a restart of etcd takes.
type longLeases struct{ clientv3.Lease }

func (l longLeases) Grant(ctx context.Context, _ int64) (*clientv3.LeaseGrantResponse, error) {
	return l.Lease.Grant(ctx, 3600)
}

func newEncryptedRig(t *testing.T) *rig {
	t.Helper()
	r := newRig(t, 1)
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	r.Save.Recipients = []age.Recipient{id.Recipient()}
	r.Connect = func(context.Context, ...string) (*clientv3.Client, error) {
		c, err := dial(r.servers.Endpoints()...)
		if err == nil {
			c.Lease = longLeases{c.Lease}
		}
		return c, err
	}
	r.create("first", 5)
	return r
}

// onceAfter is a single run that calls write as soon as it has its lock, so the archive ends with these changes.
func (r *rig) onceAfter(write func()) {
	dial := r.Dial
	defer func() { r.Dial = dial }()
	r.Dial = func(ctx context.Context, endpoint string) (archiver.Client, error) {
		write()
		write = func() {}
		return dial(ctx, endpoint)
	}
	r.once()
}

// The next run cannot decrypt the log. The last transactions of both histories have the same revisions and versions.
func TestLongARestartFindsARollbackOfAnEncryptedLog(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for name, tc := range map[string]struct {
		beforeLock, onlyBase, compact bool
		want                          string
	}{
		"to before the lock": {beforeLock: true, want: "lacks the lock"},
		"to after the lock":  {compact: true, want: "differs from the same revision"},
		"without a segment":  {onlyBase: true, want: "differs from the same revision"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newEncryptedRig(t)
			if !tc.onlyBase {
				r.once()
			}
			var rollBack func()
			if tc.beforeLock {
				rollBack = r.copyDisk()
			}
			r.onceAfter(func() {
				if !tc.beforeLock {
					rollBack = r.copyDisk()
				}
				r.create("old", 3)
			})
			rollBack()
			r.create("new", 1)
			if tc.compact {
				_, err := r.client.Compact(t.Context(), r.revision())
				fail(t, err)
			}
			r.create("newer", 20)
			_, err := r.client.Delete(t.Context(), watch.LockKey, clientv3.WithPrefix()) // the rollback has restored it
			fail(t, err)
			r.once()
			if bases := r.bases(); !r.reported(tc.want) || len(bases) != 2 || bases[0].Lineage == bases[1].Lineage {
				t.Errorf("want %q, and a base with a new lineage: %q", tc.want, r.events)
			}
		})
	}
}

func TestOnlyALogWithoutAProofNeedsANewBase(t *testing.T) {
	t.Parallel()
	r := newEncryptedRig(t)
	for range 3 {
		r.onceAfter(func() {
			_, err := r.client.Put(t.Context(), "a", "b")
			fail(t, err)
		})
		_, err := r.client.Compact(t.Context(), r.revision()-1) // the end of the log, after the creation of the lock
		fail(t, err)
	}
	r.Connect = nil
	r.once() // its segment has no proof
	r.once() // adds nothing
	if len(r.bases()) != 1 {
		t.Fatalf("want 1 base: %q", r.events)
	}
	etcdtest.Fill(t, r.client, "new/", 1, 1)
	r.once()
	if len(r.bases()) != 2 || !r.reported("cannot be compared") {
		t.Errorf("want a second base: %q", r.events)
	}
	for _, m := range r.segments() {
		if m.LastContent != "" {
			t.Errorf("%s reveals a hash of its content", m.Name)
		}
	}
}

func TestAnOverwrittenLockIsNotARollback(t *testing.T) {
	t.Parallel()
	r := newEncryptedRig(t)
	stop := start(t, r.Options)
	r.awaitLog()
	put, err := r.client.Put(t.Context(), r.segments()[0].Lock, "other", clientv3.WithIgnoreLease())
	fail(t, err)
	r.create("new", 2)
	r.awaitArchived(r.revision())
	fail(t, stop())
	_, err = r.client.Compact(t.Context(), put.Header.GetRevision())
	fail(t, err)
	r.once()
	if r.reported("lineage") {
		t.Errorf("want the same lineage: %q", r.events)
	}
}

// The run sees the rollback while the base is on its way. The changes of the new history must not follow that base.
func TestLongARollbackDuringTheUploadOfABase(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for name, regular := range map[string]bool{"the first base": false, "a regular base": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newEncryptedRig(t)
			r.Save.Recipients, r.Connect = nil, nil
			rollBack := r.copyDisk()
			r.create("old", 3)
			if regular {
				r.once()
				r.create("older", 1)
				r.once()
				r.BaseEvery = time.Nanosecond
			}
			end, during := r.revision(), r.holdUpload(".json")
			stop := start(t, r.Options)
			during(func() {
				rollBack()
				for range 20 { // the raft log is long enough for the old history
					_, err := r.client.Grant(t.Context(), 60)
					fail(t, err)
				}
				r.create("new", 10)
			})
			etcdtest.Until(t, "new changes in the log", func(context.Context) bool { return r.write(1) > 0 && lastArchived(t, r.Repository) > end })
			_ = stop() // it may be saving a base
			for _, m := range r.segments() {
				if m.Lineage == r.bases()[0].Lineage && m.Last > end {
					t.Errorf("%s continues the old history: %q", m.Name, r.events)
				}
			}
		})
	}
}

func TestAReturnToAnEarlierHistoryReportsItsGap(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	toEmpty := r.copyDisk()
	for range 2 {
		r.create("real", 10)
		r.once()
	}
	r.create("missed", 5)
	toReal := r.copyDisk()
	toEmpty()
	r.once()
	r.once()
	toReal()
	r.events = nil
	r.once()
	if !r.reported("gap in the change log") {
		t.Errorf("no gap was reported: %q", r.events)
	}
}

// The base continues the first backup, but not the log after it.
func TestTheBaseOfABacklogAfterARollbackBeginsANewLineage(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.create("first", 5)
	r.once()
	rollBack := r.copyDisk()
	r.onceAfter(func() { r.create("old", 3) })
	rollBack()
	r.create("new", 40)
	r.MaxBacklog = 10
	r.once()
	if bases := r.bases(); len(bases) != 2 || !slices.Contains(bases[1].Apart, bases[0].Lineage) {
		t.Errorf("%d bases, want a second one with another history: %q", len(bases), r.events)
	}
}

// A guess never overrules a proof: new UUIDs suggest another history only if no change log connects both backups.
func TestUUIDsThatChangeAreNotAnotherHistory(t *testing.T) {
	t.Parallel()
	r := newEncryptedRig(t)
	r.BaseEvery = time.Nanosecond
	for range 2 {
		for _, key := range []string{"a", "b", "c", "d"} {
			id := fmt.Sprintf("%08x-0000-4000-8000-%012x", r.random.Uint32(), r.random.Uint64N(1<<48))
			_, err := r.client.Put(t.Context(), key, id)
			fail(t, err)
		}
		r.once()
	}
	if all := r.bases(); len(all) < 2 || all[0].Lineage != all[len(all)-1].Lineage {
		t.Errorf("want several bases with one lineage: %q", r.events)
	}
}
