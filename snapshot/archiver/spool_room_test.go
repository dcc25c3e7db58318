package archiver_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// newRigWithBacklog returns a cluster that is ahead of its log by more than fits into the spool. The repository fails after the next base.
func newRigWithBacklog(t *testing.T) (*rig, *unreliable) {
	t.Helper()
	r := newRig(t, 1)
	r.write(3)
	r.once()
	repo := &unreliable{Store: r.Repository}
	r.Repository, r.Spool, r.MaxSpool, r.MaxBacklog = repo, t.TempDir(), 2000, 10
	r.Connect = nil // a lock would add changes
	breakDown := sync.OnceFunc(func() { repo.down.Store(true) })
	r.Saved = func(*snapshot.Saved) { breakDown() }
	r.write(100)
	return r, repo
}

func TestABacklogWaitsForRoomInTheSpool(t *testing.T) {
	t.Parallel()
	r, repo := newRigWithBacklog(t)
	end := r.revision()
	r.Observe = func(s archiver.Status) {
		if s.SpoolBytes > r.MaxSpool {
			t.Errorf("the spool has %d bytes", s.SpoolBytes)
		}
	}
	start(t, r.Options)
	r.awaitReport("new segments wait")
	_, err := r.client.Compact(t.Context(), end)
	fail(t, err)
	repo.down.Store(false)
	r.awaitArchived(end)
	r.checkComplete(r.bases()[0].Revision, end)
	if r.reported("could not be stored") {
		t.Errorf("a segment was refused: %q", r.events)
	}
}

func TestASingleRunDoesNotWaitForARepositoryThatFails(t *testing.T) {
	t.Parallel()
	r, _ := newRigWithBacklog(t)
	r.Once = true
	if err := archiver.Run(t.Context(), r.Options); !errors.Is(err, archiver.ErrFull) {
		t.Errorf("got %v, want a full spool", err)
	}
}

func TestASmallSpoolDoesNotFailWithAWorkingRepository(t *testing.T) {
	t.Parallel()
	for source, maxBacklog := range map[string]int64{"a base": 10, "a watch": 1000} {
		r, _ := newRigWithBacklog(t)
		r.Saved, r.MaxBacklog = nil, maxBacklog
		r.once()
		if r.reported("is full") {
			t.Errorf("changes from %s were refused: %q", source, r.events)
		}
		r.checkComplete(r.bases()[0].Revision, r.revision())
	}
}

func TestTheLagGrowsWhileTheSpoolIsFull(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	repo := &unreliable{Store: r.Repository}
	var reached atomic.Int64
	r.Repository, r.Spool, r.MaxSpool = repo, t.TempDir(), 10_000
	r.Observe = func(s archiver.Status) { reached.Store(s.Revision + s.Lag) }
	start(t, r.Options)
	r.awaitLog()
	repo.down.Store(true)
	etcdtest.Until(t, "a full spool", func(context.Context) bool { r.write(5); return r.reported("the spool is full") })
	end := r.write(20)
	etcdtest.Until(t, "the whole lag", func(context.Context) bool { return reached.Load() >= end })
	repo.down.Store(false)
	r.awaitArchived(end)
}

// A run remembers what it has spooled, so it notices a segment that is deleted or damaged.
func TestLongAFullSpoolThatLosesItsSegmentsIsAGapAndHasRoomAgain(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for name, lose := range map[string]func(string) error{"deleted": os.Remove, "damaged": func(path string) error { return os.Truncate(path, 1) }} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, 1)
			repo := &unreliable{Store: r.Repository}
			r.Repository, r.Spool, r.MaxSpool = repo, t.TempDir(), 10_000
			var bases atomic.Int64
			r.Saved = func(*snapshot.Saved) { bases.Add(1) }
			start(t, r.Options)
			r.awaitLog()
			repo.down.Store(true)
			etcdtest.Until(t, "a full spool", func(context.Context) bool { r.write(5); return r.reported("the spool is full") })
			files, _ := filepath.Glob(r.Spool + "/*/*/log/0*")
			for _, path := range files {
				fail(t, lose(path))
			}
			repo.down.Store(false)
			r.awaitReport("gap in the change log")
			etcdtest.Until(t, "a new base", func(context.Context) bool { return bases.Load() > 1 })
			end := r.write(3)
			r.awaitArchived(end)
			r.checkEnd(end)
		})
	}
}

// A run that is behind says so everywhere, even without a watch.
func TestABacklogThatWaitsCountsAsLag(t *testing.T) {
	t.Parallel()
	r, repo := newRigWithBacklog(t)
	var reached atomic.Int64
	r.Observe = func(s archiver.Status) { reached.Store(s.Revision + s.Lag) }
	start(t, r.Options)
	r.awaitReport("new segments wait")
	end := r.write(5)
	etcdtest.Until(t, "the whole lag", func(context.Context) bool { return reached.Load() >= end })
	repo.down.Store(false)
	r.awaitArchived(end)
}

func TestARunThatIsStoppedWithABacklogFails(t *testing.T) {
	t.Parallel()
	r, _ := newRigWithBacklog(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	r.Report = func(e archiver.Event) {
		if strings.HasPrefix(e.Text, "saving a base") {
			stop()
		}
	}
	want := fmt.Sprintf("lacks the revisions from %d on", r.bases()[0].Revision+1)
	if err := archiver.Run(ctx, r.Options); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestLongArchivingOnlyWorksAgainWithTheRepository(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	repo := &unreliable{Store: r.Repository}
	var spooled atomic.Int64
	r.Repository, r.Spool = repo, t.TempDir()
	r.Observe = func(s archiver.Status) { spooled.Store(int64(s.SpoolSegments)) }
	start(t, r.Options)
	r.awaitLog()
	repo.down.Store(true)
	r.write(5)
	r.awaitReport("new segments wait")
	_, err := r.client.Delete(t.Context(), watch.LockKey, clientv3.WithPrefix())
	fail(t, err)
	r.awaitReport(archiver.ErrLost.Error())
	before := spooled.Load()
	etcdtest.Until(t, "more segments", func(context.Context) bool { r.write(1); return spooled.Load() > before+2 })
	if r.reported("works again") {
		t.Error("archiving is reported to work while the repository fails")
	}
	repo.down.Store(false)
	r.awaitReport("works again")
}

func TestASingleRunThatIsStoppedFails(t *testing.T) {
	t.Parallel()
	r := newRigWithSpool(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	r.Once, r.Report = true, func(archiver.Event) { stop() }
	if err := archiver.Run(ctx, r.Options); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the cause of the stop", err)
	}
}

// racingAhead is a member that has many more revisions once ahead is set.
type racingAhead struct {
	archiver.Client
	ahead *atomic.Bool
}

func (c racingAhead) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	found, err := c.Client.Get(ctx, key, opts...)
	if err == nil && c.ahead.Load() {
		found.Header.Revision += 2 * archiver.DefaultMaxBacklog
	}
	return found, err
}

func TestAStoppedRunFindsABacklogThatItHasNotSeen(t *testing.T) {
	t.Parallel()
	r, ahead, ended := newRig(t, 1), new(atomic.Bool), make(chan error, 1)
	r.Dial = func(_ context.Context, endpoint string) (archiver.Client, error) {
		client, err := dial(endpoint)
		return racingAhead{client, ahead}, err
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() { ended <- archiver.Run(ctx, r.Options) }()
	r.awaitLog()
	ahead.Store(true)
	stop()
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "lacks the revisions") {
		t.Errorf("got %v, want the first missing revision", err)
	}
}

func TestABacklogThatGrowsDuringABaseFailsAStoppedRun(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.once()
	r.write(1)
	r.saveBackup() // the log does not lead to it, so the next run begins with a base
	during := r.holdUpload(repository.DataSuffix)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	r.Observe = func(s archiver.Status) {
		if s.Lag >= 150 {
			stop()
		}
	}
	ended := make(chan error, 1)
	go func() { ended <- archiver.Run(ctx, r.Options) }()
	during(func() {
		r.create("during", 150)
		etcdtest.Until(t, "the lag", func(context.Context) bool { return ctx.Err() != nil })
	})
	if err := <-ended; !strings.Contains(fmt.Sprint(err), "lacks the revisions") {
		t.Errorf("got %v, want the first missing revision: %q", err, r.events)
	}
}

func TestARunThatIsStoppedBeforeItsFirstBaseWarns(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	r.Source.Dial = func(saving context.Context, _ string) (snapshot.Client, error) {
		stop()
		<-saving.Done()
		return nil, saving.Err()
	}
	if err := archiver.Run(ctx, r.Options); !r.reported("nothing was archived") {
		t.Errorf("%v; want a warning: %q", err, r.events)
	}
}
