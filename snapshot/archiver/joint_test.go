package archiver_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// losingData is a repository that confirms objects with a text in their key without storing them.
type losingData struct {
	store.Store
	text string
}

func (s losingData) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if strings.Contains(key, s.text) {
		return io.Copy(io.Discard, src)
	}
	return s.Store.Put(ctx, key, src, opts)
}

// The next run continues after the last manifest, so the changes of a manifest without data would be lost.
func TestLostDataGetsNoManifest(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.once()
	end, opts := r.write(3), r.Options
	opts.Once, opts.Repository = true, losingData{r.Repository, ".log"}
	if err := archiver.Run(t.Context(), opts); err == nil {
		t.Error("the run has not noticed the loss")
	}
	r.once()
	r.checkComplete(r.bases()[0].Revision, end)
}

// A compaction has removed a part of the last transaction. Segments directly after it would look like a part of its window.
func TestALogEndsWhereItCannotBeProven(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.Connect = nil
	r.write(3)
	r.once()
	_, err := r.client.Txn(t.Context()).Then(clientv3.OpPut("zz", ""), clientv3.OpDelete("z", clientv3.WithFromKey())).Commit()
	fail(t, err)
	r.once()
	_, err = r.client.Compact(t.Context(), r.revision(), clientv3.WithCompactPhysical())
	fail(t, err)
	end := r.write(5)
	r.once()
	r.checkEnd(end)
	found, err := repository.ReadContents(t.Context(), r.Repository, "")
	fail(t, err)
	for _, w := range found.Windows {
		log := changelog.Log{Repository: r.Repository, ClusterID: w.ClusterID, Lineage: w.Lineage}
		if _, err := log.Segments(t.Context(), w.First, w.Last); err != nil || !r.reported("cannot prove") {
			t.Errorf("window from %d to %d: %v; %q", w.First, w.Last, err, r.events)
		}
	}
}

// A compressed backup contains the revisions since the last compaction, also if the log lacks them.
func TestARevisionAfterTheLogIsRestoredFromTheNextBackup(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	etcdtest.Fill(t, r.client, "old/", 20, 10)
	r.once()
	missed := r.write(3)
	r.write(3)
	next := r.saveBackup()
	o, err := repository.OpenBackup(t.Context(), r.Repository, "", "latest", repository.OpenOptions{Revision: missed})
	fail(t, err)
	defer o.Close()
	if o.Manifest.Name != next.Name || o.Changes != nil {
		t.Fatalf("the restore uses backup %s and the change log %v, want only backup %s", o.Manifest.Name, o.Changes, next.Name)
	}
	opts := snapshottest.Single(filepath.Join(t.TempDir(), "restored"))
	opts.ToRevision = o.Revision
	restored, err := restore.Run(t.Context(), o.Source(), opts)
	fail(t, err)
	if got, want := snapshottest.ContentOf(t, restored.DataDir), r.ledger[missed]; got != want || want == r.ledger[next.Revision] {
		t.Errorf("revision %d:\n%s\nwant this, which must differ from the content of the backup:\n%s", missed, got, want)
	}
}

// Two transactions that each create a key have the same revisions and versions. Only their content differs.
// Keys and values could be guessed from their hash, so the hash for an encrypted change log is encrypted with the random value of
// the writer's lock.
func TestLongARolledBackDiskIsFoundByItsKeys(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for name, tc := range map[string]struct {
		encrypted, running bool
		backlog            int64
	}{
		"the next run":                     {},
		"the next run, with a backlog":     {backlog: 2},
		"a running archiver that encrypts": {encrypted: true, running: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, 1)
			r.Connect, r.Interval, r.MaxBytes, r.MaxBacklog = nil, time.Hour, 1, tc.backlog
			r.create("first", 5)
			r.once() // not encrypted, so the next run has a hash and needs no base
			if id, _ := age.GenerateX25519Identity(); tc.encrypted {
				r.Save.Recipients = []age.Recipient{id.Recipient()}
			}
			rollBack := r.copyDisk()
			r.create("old", 2)
			replace := func() { rollBack(); r.create("new", 8) }
			if tc.running {
				during := r.holdUpload("/log/0")
				first := r.bases()[0].Lineage
				r.Saved = func(s *snapshot.Saved) {
					if s.Manifest.Lineage != first { // the new recipient can cause a base before the rollback
						r.report(archiver.Event{Text: "saved a base"})
					}
				}
				done := make(chan error, 1)
				go func() { done <- archiver.Run(t.Context(), r.Options) }()
				t.Cleanup(func() { // the test can end while the archiver still needs a base
					if err := <-done; err != nil && !errors.Is(err, archiver.ErrNoBase) {
						t.Errorf("the archiver failed: %v", err)
					}
				})
				during(replace)
				etcdtest.Until(t, "a new base", func(context.Context) bool { return r.reported("saved a base") })
			} else {
				r.once()
				replace()
				r.once()
			}
			found := func() bool {
				return r.reported("differs from the same revision") || r.reported("may have another history")
			}
			etcdtest.Until(t, "a decision", func(context.Context) bool { return found() || len(r.segments()) > 2 })
			if !found() || (tc.encrypted && r.segments()[0].LastContent != "") {
				t.Errorf("want a new lineage, and no hash of encrypted content: %q", r.events)
			}
		})
	}
}

// create creates keys, each in a revision of its own. A lease for each one makes the raft log longer.
func (r *rig) create(prefix string, count int) {
	for i := range count {
		_, err := r.client.Put(r.t.Context(), fmt.Sprint(prefix, i), "")
		fail(r.t, err)
		_, err = r.client.Grant(r.t.Context(), 3600)
		fail(r.t, err)
	}
}

// A deletion of all keys also deletes the lock, but not its lease. A standby then becomes active, too.
func TestLongADeletedLockIsLost(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	start(t, r.Options)
	first := r.awaitLog()
	_, err := r.client.Delete(t.Context(), "", clientv3.WithPrefix())
	fail(t, err)
	etcdtest.Until(t, "a report", func(context.Context) bool { return r.reported(archiver.ErrLost.Error()) })
	end := r.write(3)
	r.awaitArchived(end)
	r.checkComplete(first, end)
}

// A lock remains if the cluster is down at its release.
func TestARunDoesNotWaitForItsOwnLock(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	start(t, r.Options)
	r.awaitLog()
	locks, err := r.client.Get(t.Context(), watch.LockKey, clientv3.WithPrefix())
	fail(t, err)
	old, err := r.client.Grant(t.Context(), 3600)
	fail(t, err)
	_, err = r.client.Put(t.Context(), watch.LockKey+"/old", string(locks.Kvs[0].Value), clientv3.WithLease(old.ID))
	fail(t, err)
	_, err = r.client.Revoke(t.Context(), clientv3.LeaseID(locks.Kvs[0].Lease))
	fail(t, err)
	etcdtest.Until(t, "a report", func(context.Context) bool { return r.reported("works again") || r.reported("on standby") })
	if r.reported("on standby") {
		t.Error("the run waits for its own lock")
	}
}

// A run can be suspended directly after a takeover, before it has archived anything.
// It goes on standby and does not exit, because the other run may fail next.
func TestLongARunThatLosesItsLockAtTheStartContinues(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	opts, connections := r.Options, new(atomic.Int32)
	opts.Dial = func(ctx context.Context, endpoint string) (archiver.Client, error) {
		if connections.Add(1) > 1 {
			return r.Dial(ctx, endpoint)
		}
		if _, err := r.client.Delete(ctx, watch.LockKey, clientv3.WithPrefix()); err != nil {
			return nil, err
		}
		<-ctx.Done()
		return nil, context.Cause(ctx)
	}
	start(t, opts)
	r.awaitLog()
}

// The changes after a gap cannot be restored until they have a base.
func TestLongAFailedBaseIsSoonRetried(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	r.once()
	var attempts atomic.Int32
	r.BaseEvery, r.Repository = time.Nanosecond, losingData{r.Repository, ".db"}
	r.Report = func(e archiver.Event) {
		if strings.HasPrefix(e.Text, "saving a base: the last base") {
			attempts.Add(1)
		}
	}
	start(t, r.Options)
	etcdtest.Until(t, "a third attempt", func(context.Context) bool { return attempts.Load() >= 3 })
}

// The first endpoint is watched. The last one leads to the same member.
func TestABaseComesFromAnotherMember(t *testing.T) {
	t.Parallel()
	r := newRig(t, 2)
	members := r.servers.Endpoints()
	for range 2 {
		r.Source.Endpoints = []string{members[0], members[1], strings.Replace(members[0], "127.0.0.1", "localhost", 1)}
		r.Repository = store.NewFolder(t.TempDir())
		r.write(1)
		r.once()
		if got, want := r.bases()[0].Endpoint, r.Source.Endpoints[1]; got != want {
			t.Errorf("the base is from %s, want %s", got, want)
		}
		slices.Reverse(members)
	}
}
