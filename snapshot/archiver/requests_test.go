package archiver_test

import (
	"context"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"aead.dev/minisign"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

func TestLongAWeekIsListedAndContinued(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	public, private, err := minisign.GenerateKey(nil)
	fail(t, err)
	for name, signing := range map[string]repository.Signing{"unsigned": {}, "signed": {Key: &private, Trust: []minisign.PublicKey{public}}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			continueAWeek(t, signing)
		})
	}
}

// continueAWeek archives a week with 15 bases in a bucket, and stops the archiver before each one.
func continueAWeek(t *testing.T, signing repository.Signing) {
	r := newRig(t, 1)
	server := s3test.Start(t, s3test.Options{})
	r.useS3(server, server.Bucket(t))
	r.archiveAWeek(signing.Repository(clockless{r.Repository}))
	r.Repository = signing.Repository(r.Repository)
	for _, cluster := range []string{"idle", "busy"} {
		found, err := repository.ReadContents(t.Context(), r.Repository, "")
		fail(t, err)
		fail(t, found.FindUntimed(t.Context()))
		if w := found.Windows; len(w) != 1 || len(w[0].Bases) != 15 || len(w[0].Untimed) != 14 {
			t.Errorf("%s: %+v; want one window with 15 bases and 14 periods without times", cluster, w)
		}
		fail(t, r.Repository.Delete(t.Context(), changelog.Folder(r.bases()[0].ClusterID)+"idle.json"))
	}
	r.once()
	r.checkEnd(r.revision() - 1)

	r.write(1)
	_, err := snapshot.Save(t.Context(), r.Source, r.Repository, r.Save)
	fail(t, err)
	_, err = retention.Prune(t.Context(), r.Repository, retention.PruneOptions{Last: 3, Now: time.Now, Force: true})
	fail(t, err)
	opts, continued := r.Options, new(atomic.Bool)
	opts.Once, opts.Report = true, func(e archiver.Event) {
		continued.CompareAndSwap(false, strings.HasPrefix(e.Text, "continuing the change log"))
	}
	fail(t, archiver.Run(t.Context(), opts))
	if !continued.Load() {
		t.Error("the change log does not continue after another backup and pruning")
	}
}

// checkAge checks that the age of the archive is that of a log with a revision.
func (r *rig) checkAge(revision int64) {
	r.t.Helper()
	if f, err := repository.Age(r.t.Context(), r.Repository, "", time.Hour, 0, time.Now()); err != nil || f.LogRevision < revision {
		r.t.Errorf("%+v, %v; want a log up to revision %d", f, err, revision)
	}
}

func TestBackupsWithTheirOwnLineagesDoNotHideTheLog(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	server := s3test.Start(t, s3test.Options{})
	r.useS3(server, server.Bucket(t))
	opts := r.Options
	opts.Repository = withoutNewBases{r.Repository}
	r.write(1)
	r.once()
	stop := start(t, opts)
	last := r.write(1)
	r.awaitArchived(last)
	for range 3 {
		_, err := snapshot.Save(t.Context(), r.Source, writeOnly{r.Repository}, r.Save)
		fail(t, err)
	}
	saved := time.Now().Add(time.Second)
	etcdtest.Until(t, "a log that is newer than the backups", func(ctx context.Context) bool {
		found, err := repository.Age(ctx, r.Repository, "", 0, 0, time.Now())
		return err == nil && found.LogEnd.After(saved)
	})
	fail(t, stop())
	_, err := repository.UpdateIndex(t.Context(), r.Repository, r.bases()[0].ClusterID)
	fail(t, err)
	r.checkAge(last)
}

// withoutNewBases is a repository that only accepts the log.
type withoutNewBases struct{ store.Store }

func (s withoutNewBases) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if !strings.Contains(key, "/log/") {
		return 0, store.ErrDenied
	}
	return s.Store.Put(ctx, key, src, opts)
}

// refusingIdle is a repository that keeps its old Idle, as if each run were killed after its last segment.
type refusingIdle struct{ store.Store }

func (s refusingIdle) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if strings.HasSuffix(key, "idle.json") {
		return 0, store.ErrDenied
	}
	return s.Store.Put(ctx, key, src, opts)
}

func TestAnOutdatedIdleDoesNotShortenTheLog(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	server := s3test.Start(t, s3test.Options{})
	r.useS3(server, server.Bucket(t))
	repo := r.Repository
	for range 3 {
		r.Repository = repo
		r.once()
		last := r.write(1)
		r.Repository = refusingIdle{repo}
		r.once()
		r.checkAge(last)
	}
}

// slowIdle is a repository in which the first Idle arrives after the next segment, or after half a second.
type slowIdle struct {
	store.Store
	sent, segment, arrived chan struct{}
	first                  *sync.Once
}

func (s slowIdle) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (size int64, err error) {
	if !strings.HasSuffix(key, "idle.json") {
		size, err = s.Store.Put(ctx, key, src, opts)
		if strings.Contains(key, "/log/") && strings.HasSuffix(key, ".json") {
			select {
			case s.segment <- struct{}{}:
			default: // the Idle is not waiting
			}
		}
		return size, err
	}
	err = store.ErrDenied
	s.first.Do(func() {
		defer close(s.arrived)
		close(s.sent)
		select {
		case <-s.segment:
		case <-time.After(time.Second / 2):
		}
		size, err = s.Store.Put(ctx, key, src, opts)
	})
	return size, err
}

func TestAnIdleThatArrivesAfterASegmentDoesNotShortenTheLog(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	slow := slowIdle{r.Repository, make(chan struct{}), make(chan struct{}), make(chan struct{}), new(sync.Once)}
	r.Repository = slow
	stop := start(t, r.Options)
	<-slow.sent
	last := r.write(1)
	r.awaitArchived(last)
	<-slow.arrived
	fail(t, stop())
	r.checkAge(last)
}

// hangingIdle is a repository that never answers an upload of the Idle.
type hangingIdle struct {
	store.Store
	puts *atomic.Int64
}

func (s hangingIdle) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if !strings.HasSuffix(key, "idle.json") {
		return s.Store.Put(ctx, key, src, opts)
	}
	s.puts.Add(1)
	<-ctx.Done()
	return 0, context.Cause(ctx)
}

// If each segment waited for a second, these would exceed the time limit of awaitArchived.
// The Idle is optional, so it must not delay segments.
func TestSegmentsDoNotQueueBehindAnIdleThatHangs(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	hanging := hangingIdle{r.Repository, new(atomic.Int64)}
	r.Repository, r.MaxBytes = hanging, 1
	start(t, r.Options)
	etcdtest.Until(t, "an Idle", func(context.Context) bool { return hanging.puts.Load() > 0 })
	r.create("many", 150)
	r.awaitArchived(r.revision())
}

// archiveAWeek runs an archiver every 12 hours of a week. The last run was an hour ago.
func (r *rig) archiveAWeek(repo store.Store) {
	etcdtest.Fill(r.t, r.client, "old/", 20, 10)
	opts := r.Options
	opts.Once, opts.Interval, opts.Repository = true, time.Hour, repo
	opts.BaseEvery = 11 * time.Hour
	for run := range time.Duration(15) {
		opts.Save.Now = func() time.Time { return time.Now().Add((run-14)*12*time.Hour - time.Hour) }
		r.write(2)
		fail(r.t, archiver.Run(r.t.Context(), opts))
	}
}

// garbledOnce is a repository that answers the first request for the manifest of a segment with the page of a proxy.
type garbledOnce struct {
	store.Store
	done *atomic.Bool
}

func (s garbledOnce) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	if strings.Contains(key, "/log/0") && strings.HasSuffix(key, ".json") && !s.done.Swap(true) {
		return io.NopCloser(strings.NewReader("<html>")), 6, nil
	}
	return s.Store.Get(ctx, key)
}

func TestOneWrongAnswerMakesNoGap(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	etcdtest.Fill(t, r.client, "old/", 20, 10)
	r.once()
	r.write(2)
	r.once()
	r.write(2)
	garbled := garbledOnce{r.Repository, new(atomic.Bool)}
	r.Repository = garbled
	r.once()
	if len(r.bases()) != 1 || !garbled.done.Load() {
		t.Errorf("%d bases, want 1; got the wrong answer: %t", len(r.bases()), garbled.done.Load())
	}
}
