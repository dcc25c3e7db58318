package archiver_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// absent is a repository that also cannot be listed while it is down.
type absent struct {
	unreliable
	asked atomic.Int64 // for the end of the log
}

func (a *absent) List(ctx context.Context, prefix string) ([]store.Object, error) {
	a.asked.Add(1)
	if a.down.Load() {
		return nil, store.ErrUnreachable
	}
	return a.Store.List(ctx, prefix)
}

func (a *absent) ListAfter(ctx context.Context, prefix, after string) ([]store.Object, error) {
	if a.down.Load() {
		return nil, store.ErrUnreachable
	}
	return a.Store.ListAfter(ctx, prefix, after)
}

// revokeLock ends the lease of the active run, and waits until the run has noticed it.
func (r *rig) revokeLock() {
	r.t.Helper()
	lock, err := r.client.Get(r.t.Context(), watch.LockKey, clientv3.WithPrefix())
	fail(r.t, err)
	_, err = r.client.Revoke(r.t.Context(), clientv3.LeaseID(lock.Kvs[0].Lease))
	fail(r.t, err)
	r.awaitReport(archiver.ErrLost.Error())
}

func (r *rig) awaitReport(text string) {
	r.t.Helper()
	etcdtest.Until(r.t, "the report "+text, func(context.Context) bool { return r.reported(text) })
}

// One network outage separates a run from both the repository and the cluster.
func TestLongTheSpoolIsUsedAfterALostLock(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	repo, opts := &absent{Store: r.Repository}, r.Options
	var segments atomic.Int64
	opts.Repository, opts.Spool, opts.Observe = repo, t.TempDir(), func(s archiver.Status) { segments.Store(int64(s.Segments)) }
	start(t, opts)
	r.awaitLog()
	repo.down.Store(true)
	r.revokeLock()
	r.awaitReport("continuing the change log in the spool")
	before := segments.Load()
	etcdtest.Until(t, "a new segment", func(context.Context) bool { return r.write(1) > 0 && segments.Load() > before })
	repo.down.Store(false)
	end := r.write(1)
	r.awaitArchived(end)
	r.checkEnd(end)
	if len(r.bases()) != 1 || r.reported("has no base") {
		t.Errorf("the log did not continue without a new base: %q", r.events)
	}
}

// A run with a spool never waits long for the repository, because etcd may compact meanwhile. A standby therefore remembers the end
// of the change log.
func TestAStandbyTakesOverWhileTheRepositoryIsAway(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	stopActive := start(t, r.Options)
	r.awaitLog()
	r.awaitArchived(r.write(1))
	repo, opts := &absent{Store: r.Repository}, r.Options
	var spooled atomic.Int64
	opts.Repository, opts.Spool, opts.Observe = repo, t.TempDir(), func(s archiver.Status) { spooled.Store(int64(s.SpoolSegments)) }
	start(t, opts)
	etcdtest.Until(t, "a standby that knows the end", func(context.Context) bool { return repo.asked.Load() > 1 })
	repo.down.Store(true)
	fail(t, stopActive())
	etcdtest.Until(t, "a segment in the spool", func(context.Context) bool { return r.write(1) > 0 && spooled.Load() > 0 })
	repo.down.Store(false)
	end := r.write(1)
	r.awaitArchived(end)
	r.checkEnd(end)
}

func TestRefusedChangesAreReportedAfterALostLock(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	repo, opts := &absent{Store: r.Repository}, r.Options
	opts.Repository = repo
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- archiver.Run(ctx, opts) }()
	r.awaitLog()
	repo.down.Store(true)
	r.write(1)
	r.awaitReport("could not be stored")
	r.revokeLock()
	r.awaitReport("find the end of the change log")
	stop()
	if err := <-ended; !strings.Contains(fmt.Sprint(err), "the archive lacks the revisions") {
		t.Errorf("%v, want the missing revisions: %q", err, r.events)
	}
}

// make-mirror copies the key of a lock without its lease.
func TestACopiedLockBlocksNoRun(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	_, err := r.client.Put(t.Context(), watch.LockKey+"/1234", "copied")
	fail(t, err)
	r.once()
}

// A running change log must stay beside its base, so segments do not create the folder again.
func TestSegmentsWaitWhileTheFolderIsNotMounted(t *testing.T) {
	t.Parallel()
	r := newRigWithSpool(t)
	r.Connect = nil
	end := r.write(1)
	folder, away := r.Repository.URL()+r.bases()[0].ClusterID, filepath.Join(t.TempDir(), "disk")
	var unmount sync.Once
	r.Report = func(e archiver.Event) {
		r.report(e)
		if strings.HasPrefix(e.Text, "storing new changes") {
			unmount.Do(func() { _ = os.Rename(folder, away) }) // the test fails without it
		}
	}
	var hasNewBase atomic.Bool
	r.Saved = func(*snapshot.Saved) { hasNewBase.Store(true) }
	start(t, r.Options)
	r.awaitReport("is missing: mount its disk")
	fail(t, os.Rename(away, folder))
	r.awaitArchived(end)
	r.checkComplete(r.bases()[0].Revision, end)
	// The check at the start of a run may have missed the base. The run then rightly fails if it is stopped without a new one.
	etcdtest.Until(t, "the base that the check has asked for", func(context.Context) bool {
		return hasNewBase.Load() || !r.reported("cannot be restored")
	})
}

func TestASingleRunBeginsAgainOnANewDisk(t *testing.T) {
	t.Parallel()
	r := newRigWithSpool(t)
	r.spoolChanges(3)
	fail(t, os.RemoveAll(r.Repository.URL()))
	end := r.write(3)
	r.once()
	r.checkEnd(end)
}

// A disk that is mounted after the start hides the base. The check at the start of a run can only find the first loss.
func TestAVanishedBaseIsNoticedBeforeTheHourlyCheck(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	var losses atomic.Int32
	r.Report = func(e archiver.Event) {
		r.report(e)
		if strings.Contains(e.Text, "cannot be restored") {
			losses.Add(1)
		}
	}
	r.Saved = func(saved *snapshot.Saved) {
		if m := saved.Manifest; losses.Load() < 2 {
			for _, name := range []string{m.Name + repository.ManifestSuffix, m.Data} {
				_ = r.Repository.Delete(t.Context(), m.ClusterID+"/"+name) // the test fails without it
			}
		}
	}
	start(t, r.Options)
	etcdtest.Until(t, "a restorable log after the second loss", func(ctx context.Context) bool {
		if losses.Load() < 2 {
			return false
		}
		found, err := repository.ReadContents(ctx, r.Repository, "")
		return err == nil && len(found.Windows) > 0
	})
}

// The base may be the last copy of the data, so a lost lock does not cancel its upload.
func TestLongTheLastBaseOfALostClusterIsCompleted(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRigWithSpool(t)
	r.MaxBacklog = 10
	end := r.write(30)
	var lost atomic.Bool
	r.Connect = func(ctx context.Context, own ...string) (*clientv3.Client, error) {
		context.AfterFunc(ctx, func() { lost.CompareAndSwap(false, errors.Is(context.Cause(ctx), archiver.ErrLost)) })
		return dial(own...)
	}
	during := r.holdUpload(".json")
	start(t, r.Options)
	during(func() {
		r.servers.Members[0].Kill()
		etcdtest.Until(t, "the loss of the lock", func(context.Context) bool { return lost.Load() })
	})
	r.awaitArchived(end)
	r.servers.Members[0].Start() // so that the run can release its lock
}

// A node that shuts down stops etcd and the archiver at about the same time.
func TestLongAStoppedRunCompletesTheLastBaseOfALostCluster(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRigWithSpool(t)
	r.MaxBacklog = 10
	end := r.write(30)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	r.Repository = afterBaseData{r.Repository, func() {
		r.servers.Members[0].Kill()
		stop()
	}}
	err := archiver.Run(ctx, r.Options)
	if all := r.bases(); all[len(all)-1].Revision < end {
		t.Errorf("no base has revision %d; the run returned %v", end, err)
	}
}

// Answers after a snapshot count only if the member still has its data.
func TestLongTheLastBaseOutlivesTheDataOfItsMember(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	toEmpty := r.copyDisk()
	r.create("first", 3)
	r.once()
	r.once()
	r.MaxBacklog = 10
	end := r.write(30)
	opts := r.Options
	var lost atomic.Bool
	opts.Connect = func(ctx context.Context, own ...string) (*clientv3.Client, error) {
		context.AfterFunc(ctx, func() { lost.CompareAndSwap(false, errors.Is(context.Cause(ctx), archiver.ErrLost)) })
		return dial(own...)
	}
	opts.Once, opts.Repository = true, afterBaseData{r.Repository, func() {
		toEmpty()
		etcdtest.Until(t, "the loss of the lock", func(context.Context) bool { return lost.Load() })
		time.Sleep(time.Second) // a wrong cancellation needs one read
	}}
	err := archiver.Run(t.Context(), opts)
	if all := r.bases(); len(all) != 2 || all[1].Revision < end || all[1].Lineage != all[0].Lineage || !all[1].MemberLost {
		t.Errorf("want a second base with revision %d in the same lineage: %v, %q", end, err, r.events)
	}
}

func TestLongALostMemberDoesNotContradictAFasterSave(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	r.create("first", 3)
	saved, err := snapshot.Save(t.Context(), r.Source, afterBaseData{r.Repository, func() {
		r.create("later", 3)
		r.saveBackup()
		r.servers.Members[0].Kill()
	}}, r.Save)
	fail(t, err)
	if len(saved.Manifest.Apart) > 0 {
		t.Errorf("the slower save reports another history: %q", saved.Warnings)
	}
}

// The folder below a mount point can have an old copy of the base. The first loss may be found by the check after the start.
func TestLongAVanishedSegmentIsNoticedBeforeTheHourlyCheck(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	start(t, r.Options)
	r.awaitLog()
	for bases := 2; bases <= 3; bases++ {
		r.awaitArchived(r.attach("key", 0))
		stored := time.Now()
		etcdtest.Until(t, "the end of the upload", func(context.Context) bool { return r.endOf().After(stored) })
		all := r.segments()
		fail(t, r.Repository.Delete(t.Context(), all[len(all)-1].Key()))
		etcdtest.Until(t, "a new base", func(context.Context) bool { return len(r.bases()) >= bases })
	}
}

func TestLongARepairingBaseOutlivesTheDataOfItsMember(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	toEmpty := r.copyDisk()
	for range 4 {
		r.create("key", 3)
		r.once()
	}
	fail(t, r.Repository.Delete(t.Context(), r.segments()[0].Key()))
	end, opts := r.revision(), r.Options
	opts.Repository = afterBaseData{r.Repository, sync.OnceFunc(func() {
		toEmpty()
		r.awaitReport("the last write has not ended yet") // follows the loss of the lock
	})}
	start(t, opts)
	etcdtest.Until(t, "another base", func(context.Context) bool { return len(r.bases()) > 1 })
	if all := r.bases(); all[1].Revision < end || len(all[1].Apart) > 0 {
		t.Errorf("the second base has revision %d and contradicts %q; want at least revision %d, and no other history", all[1].Revision, all[1].Apart, end)
	}
}

// afterBaseData calls a function between the data of a base and its manifest.
type afterBaseData struct {
	store.Store
	call func()
}

func (s afterBaseData) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if strings.Contains(key, repository.DataSuffix) {
		defer s.call()
	}
	return s.Store.Put(ctx, key, src, opts)
}
