package archiver_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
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
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// once archives the changes up to now.
func (r *rig) once() {
	r.t.Helper()
	opts := r.Options
	opts.Once, opts.Interval = true, time.Hour
	fail(r.t, archiver.Run(r.t.Context(), opts))
}

// checkEnd restores the end of the archive as a user does, and compares it with the cluster.
func (r *rig) checkEnd(atLeast int64) {
	r.t.Helper()
	ctx := r.t.Context()
	o, err := repository.OpenBackup(ctx, r.Repository, "", "latest", repository.OpenOptions{Revision: changelog.End})
	fail(r.t, err)
	defer o.Close()
	if now := r.revision(); o.Revision < atLeast || o.Revision > now {
		r.t.Fatalf("the archive ends at revision %d, want %d to %d: %q", o.Revision, atLeast, now, r.events)
	}
	contentOf := func(src restore.Source) string {
		opts := snapshottest.Single(filepath.Join(r.t.TempDir(), "restored"))
		opts.ToRevision = o.Revision
		restored, err := restore.Run(ctx, src, opts)
		fail(r.t, err)
		return snapshottest.ContentOf(r.t, restored.DataDir)
	}
	live := snapshottest.Take(r.t, r.client)
	got := contentOf(o.Source())
	if want := contentOf(restore.Source{Name: "live", Reader: bytes.NewReader(live), Size: int64(len(live))}); got != want {
		r.t.Errorf("revision %d:\n%s\nwant\n%s\n%q", o.Revision, got, want, r.events)
	}
}

func (r *rig) bases() []*repository.Backup {
	r.t.Helper()
	all, err := repository.List(r.t.Context(), r.Repository, "")
	fail(r.t, err)
	return all
}

// copyDisk copies the data directory, like a snapshot of a virtual machine. rollBack returns the member to the copy.
func (r *rig) copyDisk() (rollBack func()) {
	m, saved := r.servers.Members[0], filepath.Join(r.t.TempDir(), "disk")
	stopped := func(change func() error) {
		m.Kill()
		fail(r.t, change())
		m.Start()
		r.client = etcdtest.Client(r.t, r.servers.Endpoints()...)
	}
	stopped(func() error { return os.CopyFS(saved, os.DirFS(m.DataDir)) })
	return func() {
		stopped(func() error { return errors.Join(os.RemoveAll(m.DataDir), os.Rename(saved, m.DataDir)) })
	}
}

// A disk that is rolled back still continues the last backup, but not the log after it. The log of one history must
// never be applied to a backup of the other.
func TestARolledBackDiskBeginsANewLineage(t *testing.T) {
	t.Parallel()
	for name, after := range map[string]func(*rig){
		"the cluster has passed the end of the log": func(r *rig) { r.write(60) },
		"a backup is taken first": func(r *rig) {
			end := r.write(3)
			_, err := snapshot.Save(r.t.Context(), r.Source, r.Repository, r.Save)
			fail(r.t, err)
			r.checkEnd(end)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, 1)
			etcdtest.Fill(t, r.client, "old/", 20, 10)
			r.once()
			rollBack := r.copyDisk()
			r.write(30)
			r.once()
			rollBack()
			after(r)
			r.once()
			bases := r.bases()
			if bases[0].Lineage == bases[len(bases)-1].Lineage {
				t.Errorf("both histories have one lineage: %q", r.events)
			}
			end := r.write(3)
			r.once()
			r.checkEnd(end)
			if len(r.bases()) != len(bases) {
				t.Errorf("the next run did not continue the new log: %q", r.events)
			}
		})
	}
}

// The second rollback leads back into the first lineage, although the log now ends in another one.
func TestLongADiskThatIsRolledBackTwiceBeginsAThirdLineage(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for name, writes := range map[string]int{"before the end of the first log": 1, "beyond it": 60} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, 1)
			etcdtest.Fill(t, r.client, "old/", 20, 10)
			r.once()
			rollBacks := []func(){r.copyDisk(), r.copyDisk()}
			r.write(40)
			r.once()
			for i, rollBack := range rollBacks {
				rollBack()
				r.write(max(1, writes*i))
				r.once()
				if lineages := repository.Lineages(r.bases()); len(lineages) != 2+i {
					t.Fatalf("lineages %q, want %d: %q", lineages, 2+i, r.events)
				}
				end := r.write(20)
				r.once()
				r.checkEnd(end)
			}
			bases := r.bases()
			r.Save.Supersede = bases[len(bases)-1].Apart
			for i, save := range []func(){func() { r.saveBackup() }, r.once} { // two backups of the same second would both be read
				r.Save.Now = func() time.Time { return time.Now().Add(time.Duration(i+1) * time.Second) }
				save()
			}
			if age, err := repository.Age(t.Context(), r.Repository, "", time.Hour, 0, time.Now().Add(time.Minute)); err != nil || !age.OK {
				t.Errorf("the age after --supersede is %+v, %v", age, err)
			}
		})
	}
}

// A log without segments has nothing to compare. It must not begin after a backup of another history.
func TestALogDoesNotContinueAForeignBackup(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	rollBack := r.copyDisk()
	etcdtest.Fill(t, r.client, "lost/", 3, 10)
	_, err := snapshot.Save(t.Context(), r.Source, r.Repository, r.Save)
	fail(t, err)
	rollBack()
	end := r.write(20)
	r.once()
	r.checkEnd(end)
}

// Changes after a lost object cannot be restored, so the archiver must notice it and take a base.
func TestLongADamagedArchiveGetsANewBase(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	garble := func(path string) error { return os.WriteFile(path, []byte("x"), 0o600) }
	for name, damage := range map[string]func(dir string, all []*changelog.Manifest) error{
		"a missing segment":       func(dir string, all []*changelog.Manifest) error { return os.Remove(dir + all[0].Key()) },
		"truncated data":          func(dir string, all []*changelog.Manifest) error { return garble(dir + all[0].DataKey()) },
		"appended data":           func(dir string, all []*changelog.Manifest) error { return os.Truncate(dir+all[0].DataKey(), 1<<20) },
		"a damaged last manifest": func(dir string, all []*changelog.Manifest) error { return garble(dir + all[1].Key()) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, 1)
			for range 3 {
				r.write(3)
				r.once()
			}
			fail(t, damage(r.Repository.URL()+"/", r.segments()))
			r.once()
			end := r.write(3)
			r.once()
			r.checkEnd(end)
			if found, err := repository.ReadContents(t.Context(), r.Repository, ""); err != nil || len(found.Backups) != 2 {
				t.Errorf("%v; want exactly one new base: %q", err, r.events)
			}
		})
	}
}

// A base is taken at most every 10 minutes. A later run must still know that one is due.
func TestChangedUsersAreNotForgotten(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.once()
	_, err := r.client.RoleAdd(t.Context(), "reader")
	fail(t, err)
	r.once()
	r.Repository, r.Save.Now = clockless{r.Repository}, func() time.Time { return time.Now().Add(time.Hour) }
	r.once()
	r.once()
	if !r.reported("users or roles have changed") || len(r.bases()) != 2 {
		t.Errorf("want one base for the new role: %q", r.events)
	}
}

// clockless is a repository that does not tell its time.
type clockless struct{ store.Store }

func (clockless) Now(context.Context) (time.Time, error) { return time.Time{}, errors.ErrUnsupported }

// The spool is lost with its machine, so cron and the monitoring must see that the repository lacks the changes.
func TestSpooledChangesDoNotCountAsArchived(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	repo := &unreliable{Store: r.Repository}
	r.Repository, r.Spool, r.Once = repo, t.TempDir(), true
	r.once()
	repo.down.Store(true)
	end := r.write(5)
	var last atomic.Pointer[archiver.Status]
	r.Observe = func(s archiver.Status) { last.Store(&s) }
	if err := archiver.Run(t.Context(), r.Options); !errors.Is(err, store.ErrUnreachable) {
		t.Errorf("%v, want ErrUnreachable", err)
	}
	if s := last.Load(); s.Revision >= end || s.Lag == 0 {
		t.Errorf("%+v, although the repository lacks revision %d", s, end)
	}
}

// A restored cluster contains the lock of the archiver that took the backup, and those of its standbys.
func TestLongOnceWaitsForAnAbandonedLock(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	for _, ttl := range []int64{4, 5} {
		lease, err := r.client.Grant(t.Context(), ttl)
		fail(t, err)
		_, err = r.client.Put(t.Context(), fmt.Sprintf("%s/%x", watch.LockKey, lease.ID), "", clientv3.WithLease(lease.ID))
		fail(t, err)
	}
	r.once()
}

// The key for whose deletion a standby waits does not exist in a cluster that was restored from an older backup.
func TestLongAStandbyTakesOverARestoredCluster(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	rollBack := r.copyDisk()
	_, err := r.client.Put(t.Context(), watch.LockKey+"/other", "", clientv3.WithLease(r.lease))
	fail(t, err)
	start(t, r.Options)
	r.awaitReport("on standby") // before that, the second key is that of its first attempt, and a failure ends the run
	etcdtest.Until(t, "a standby in the queue", func(ctx context.Context) bool {
		queue, err := r.client.Get(ctx, watch.LockKey+"/", clientv3.WithPrefix())
		return err == nil && queue.Count == 2
	})
	rollBack()
	etcdtest.Until(t, "a base", func(context.Context) bool { return len(r.bases()) > 0 })
}

// truncating is a repository that stores only the beginning of each pack.
type truncating struct{ store.Store }

func (s truncating) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if strings.HasSuffix(key, ".pack") {
		src, opts.Size = io.LimitReader(src, 10), 10
	}
	return s.Store.Put(ctx, key, src, opts)
}

// A pack is read back before its segments are deleted.
func TestADamagedPackDoesNotReplaceItsSegments(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	for range 5 {
		r.write(2)
		r.once()
	}
	log := changelog.Log{Repository: truncating{r.Repository}, ClusterID: r.bases()[0].ClusterID}
	for range 2 {
		if removed, _ := log.Merge(t.Context(), time.Now().Add(2*time.Hour), "0123abcd"); removed > 0 {
			t.Errorf("%d segments were removed", removed)
		}
	}
	r.checkEnd(r.revision() - 1)
}

// Keys without UUIDs prove nothing about an encrypted backup. If each base began a lineage, the archive would
// never be pruned, and a backlog would be a gap.
func TestAnEncryptedArchiveKeepsItsLineage(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	r.Save.Recipients, r.MaxBacklog = []age.Recipient{id.Recipient()}, 10
	stop := start(t, r.Options)
	r.awaitLog()
	_, err = snapshot.Save(t.Context(), r.Source, r.Repository, r.Save) // a timer beside the archiver
	fail(t, err)
	fail(t, stop())
	r.write(30)
	r.once()
	r.BaseEvery = time.Nanosecond
	r.once()
	if all := r.bases(); len(all) != 4 || len(repository.Lineages(all)) != 1 || r.reported("gap") {
		t.Errorf("%d bases in the lineages %q, want 4 in one: %q", len(all), repository.Lineages(all), r.events)
	}
}

// Without a temporary copy of the base, a watch proves the lineage. Only a large backlog is a gap, whose report names the cause.
func TestAnEncryptedLogContinuesWithoutATemporaryCopy(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	r.Save.Recipients, r.MaxBacklog, r.Temp = []age.Recipient{id.Recipient()}, 20, filepath.Join(os.DevNull, "missing")
	for range 2 {
		r.once()
		r.write(2)
	}
	_, err = snapshot.Save(t.Context(), r.Source, r.Repository, r.Save)
	fail(t, err)
	r.once()
	if r.reported("gap") {
		t.Errorf("a gap was reported: %q", r.events)
	}
	r.write(40)
	r.once()
	if !r.reported("copy the base") {
		t.Errorf("the cause of the gap was not reported: %q", r.events)
	}
}

func TestClearTextBeginsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	r.Save.Recipients = []age.Recipient{id.Recipient()}
	for range 3 {
		r.once()
		r.write(2)
	}
	r.loseKey()
	if _, err := snapshot.Save(t.Context(), r.Source, r.Repository, r.Save); !errors.Is(err, snapshot.ErrClearText) {
		t.Errorf("got %v, want a refusal of clear text", err)
	}
	r.wantRefusal()

	r.Save.LastSave = nil
	r.saveBackup()
	r.loseKey()
	r.saveBackup()
	r.once()
}

// list and verify --chain show the gap after a run that was killed before its first segment, so the next run must report it, too.
func TestABaseWithoutASegmentIsFollowedByAReportedGap(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.once()
	fail(t, os.RemoveAll(r.Repository.URL()+"/"+changelog.Folder(r.bases()[0].ClusterID)))
	r.write(5)
	r.once()
	if !r.reported("no segment follows the base") || !r.reported("the change log lacks revisions") {
		t.Errorf("the gap is not reported: %q", r.events)
	}
}

func TestABaseWithoutASegmentIsAGapBesideAnotherLineage(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	rollBack := r.copyDisk()
	for range 2 {
		r.create("old", 10)
		r.once()
	}
	rollBack()
	log := r.Repository.URL() + "/" + changelog.Folder(r.bases()[0].ClusterID)
	before := t.TempDir()
	fail(t, os.CopyFS(before, os.DirFS(log)))
	r.once()
	fail(t, errors.Join(os.RemoveAll(log), os.CopyFS(log, os.DirFS(before)))) // as if the run was killed after its base
	r.create("new", 5)
	r.once()
	if !r.reported("no segment follows the base") {
		t.Errorf("the gap is not reported: %q", r.events)
	}
}

// pruneTheLog leaves a backup, and an Idle that is older than the last segment was. It returns the revision of the backup.
func (r *rig) pruneTheLog() int64 {
	t, repo := r.t, r.Repository
	t.Helper()
	r.create("kept/", 3)
	r.once()
	r.write(2)
	r.awaitIdle()
	r.Repository = refusingIdle{repo}
	r.write(2)
	r.once()
	r.Repository = repo
	r.write(2)
	backup := r.saveBackup()
	_, err := retention.Prune(t.Context(), repo, retention.PruneOptions{Last: 1, Now: time.Now})
	fail(t, err)
	if left := r.segments(); len(left) > 0 {
		t.Fatalf("%d segments are left", len(left))
	}
	return backup.Revision
}

// awaitIdle runs an archiver until an Idle follows its last segment.
func (r *rig) awaitIdle() {
	r.t.Helper()
	revision, stop := r.revision(), start(r.t, r.Options)
	etcdtest.Until(r.t, "an Idle", func(ctx context.Context) bool {
		idle := changelog.ResumableIdle(ctx, r.Repository, r.bases()[0].ClusterID)
		return idle != nil && idle.Until.Revision > revision
	})
	fail(r.t, stop())
}

// A copy may still have the segment before the new one.
func TestAPrunedLogIsContinuedWithItsLink(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.pruneTheLog()
	last := r.write(3)
	r.once()
	if r.reported("gap in the change log") || r.segments()[0].Previous == "" {
		t.Errorf("%+v, %q; want a link, and no gap", r.segments()[0], r.events)
	}
	r.checkEnd(last)
}

func TestPrunedRevisionsAreNoPartOfAGap(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	backup := r.pruneTheLog()
	_, err := r.client.Compact(t.Context(), r.write(5))
	fail(t, err)
	r.once()
	if !r.reported(fmt.Sprintf("the change log lacks revisions %d to", backup+1)) {
		t.Errorf("no gap after revision %d: %q", backup, r.events)
	}
}
