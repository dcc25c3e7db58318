package archiver_test

import (
	"context"
	"testing"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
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
func TestARestartFindsARollbackOfAnEncryptedLog(t *testing.T) {
	t.Parallel()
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
			if r.create("new", 1); tc.compact {
				_, err := r.client.Compact(t.Context(), r.revision())
				fail(t, err)
			}
			r.create("newer", 20)
			_, err := r.client.Delete(t.Context(), archiver.LockKey, clientv3.WithPrefix()) // the rollback has restored it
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
	if r.once(); r.reported("lineage") {
		t.Errorf("want the same lineage: %q", r.events)
	}
}
