package archiver_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"aead.dev/minisign"

	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/internal/testing/faultproxy"
	"github.com/etcdkit/etcdkit/internal/testing/s3test"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
)

func TestLongAWeekIsListedWithTenRequestsAndResumedWithThree(t *testing.T) {
	t.Parallel()
	public, private, err := minisign.GenerateKey(nil)
	fail(t, err)
	for name, signing := range map[string]repository.Signing{"unsigned": {}, "signed": {Key: &private, Trust: []minisign.PublicKey{public}}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			countRequestsOfAWeek(t, signing)
		})
	}
}

// countRequestsOfAWeek archives a week with 15 bases, and stops the archiver before each one. A proxy counts the requests to the bucket.
func countRequestsOfAWeek(t *testing.T, signing repository.Signing) {
	r := newRig(t, 1)
	server := s3test.Start(t, s3test.Options{})
	bucket, proxy := server.Bucket(t), faultproxy.NewHTTP(t, server.URL)
	r.useS3(server, bucket)
	requestsAfter := func(before int) (all []string) {
		for _, request := range proxy.Requests()[before:] {
			if request.Method == http.MethodPut { // the log continues
				break
			}
			all = append(all, request.Method+" "+request.URL.RequestURI())
		}
		return all
	}
	requestsOf := func(command func(store.Store)) []string {
		before := len(proxy.Requests())
		repo, err := store.Open(t.Context(), r.Repository.URL(), store.S3Options{Endpoint: proxy.URL})
		fail(t, err)
		command(signing.Repository(repo))
		return requestsAfter(before)
	}
	r.archiveAWeek(signing.Repository(clockless{r.Repository}))
	list := func(repo store.Store) {
		found, err := repository.ReadContents(t.Context(), repo, "")
		fail(t, err)
		fail(t, found.FindUntimed(t.Context()))
		if w := found.Windows; len(w) != 1 || len(w[0].Bases) != 15 || len(w[0].Untimed) != 14 {
			t.Errorf("%+v; want one window with 15 bases and 14 periods without times", w)
		}
	}
	age := func(repo store.Store) {
		_, err := repository.Age(t.Context(), repo, "", 0, 0, time.Now())
		fail(t, err)
	}
	for _, cluster := range []string{"idle", "busy"} {
		if all := requestsOf(list); len(all) > 10 {
			t.Errorf("%s: listed with %d requests, want at most 10: %q", cluster, len(all), all)
		}
		if all := requestsOf(age); len(all) > 3 {
			t.Errorf("%s: found the age with %d requests, want at most 3: %q", cluster, len(all), all)
		}
		fail(t, r.Repository.Delete(t.Context(), archive.Folder(r.bases()[0].ClusterID)+"idle.json"))
	}
	if all := requestsOf(func(repo store.Store) { r.Repository = repo; r.once() }); len(all) > 3 {
		t.Errorf("resumed with %d requests, want at most 3: %q", len(all), all)
	}
	r.checkEnd(r.revision() - 1)

	r.write(1)
	indexed := time.Now().Unix()
	etcdtest.Until(t, "a later second than that of the index", func(context.Context) bool { return time.Now().Unix() > indexed })
	saved, err := snapshot.Save(t.Context(), r.Source, r.Repository, r.Save)
	fail(t, err)
	if all := requestsOf(age); len(all) > 4 { // one for the oldest backup, which may show a loss of data
		t.Errorf("before the index has a new backup, found the age with %d requests, want at most 4: %q", len(all), all)
	}
	repository.RefreshIndex(t.Context(), r.Repository, saved.Manifest.ClusterID)
	_, err = retention.Prune(t.Context(), r.Repository, retention.PruneOptions{Policy: retention.Policy{Last: 3}, Now: time.Now, Force: true})
	fail(t, err)
	opts, before, resumed := r.Options, len(proxy.Requests()), []string(nil)
	opts.Once, opts.Report = true, func(e archiver.Event) {
		if strings.HasPrefix(e.Text, "continuing the change log") {
			resumed = requestsAfter(before)
		}
	}
	fail(t, archiver.Run(t.Context(), opts))
	if len(resumed) == 0 || len(resumed) > 3 {
		t.Errorf("after another backup and pruning, resumed with %d requests, want at most 3: %q", len(resumed), resumed)
	}
}

// recording is a repository that notes its listings and downloads.
type recording struct {
	store.Store
	mu   sync.Mutex
	keys []string
}

func (r *recording) note(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.keys = append(r.keys, key)
}

func (r *recording) List(ctx context.Context, prefix string) ([]store.Object, error) {
	r.note(prefix)
	return r.Store.List(ctx, prefix)
}

func (r *recording) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	r.note(key)
	return r.Store.Get(ctx, key)
}

// checkAge checks that the age of the archive needs 3 requests.
func (r *rig) checkAge(repo store.Store) {
	r.t.Helper()
	requests := &recording{Store: repo}
	if _, err := repository.Age(r.t.Context(), requests, "", time.Hour, 0, time.Now()); err != nil || len(requests.keys) != 3 {
		r.t.Errorf("the age read %q, want 3 requests: %v", requests.keys, err)
	}
}

// Such a backup cannot update the index, so it costs one request until the archiver does that.
func TestIndexedBackupsWithTheirOwnLineagesCostNoRequest(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	server := s3test.Start(t, s3test.Options{})
	r.useS3(server, server.Bucket(t))
	opts := r.Options
	opts.Repository = withoutNewBases{r.Repository}
	r.write(1)
	r.once()
	stop := start(t, opts)
	r.awaitArchived(r.write(1))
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
	r.checkAge(r.Repository)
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

// Each segment follows an Idle as quickly as it can.
// A segment is stored in a later second than the Idle before it, so a listing shows which of the two a reader needs.
func TestAnOutdatedIdleCostsNoRequest(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	server := s3test.Start(t, s3test.Options{})
	r.useS3(server, server.Bucket(t))
	repo := r.Repository
	for range 3 {
		r.Repository = repo
		r.once()
		r.checkAge(repo)
		r.write(1)
		r.Repository = refusingIdle{repo}
		r.once()
		r.checkAge(repo)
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

func TestASlowIdleDoesNotArriveAfterASegment(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	slow := slowIdle{r.Repository, make(chan struct{}), make(chan struct{}), make(chan struct{}), new(sync.Once)}
	r.Repository = slow
	stop := start(t, r.Options)
	<-slow.sent
	r.awaitArchived(r.write(1))
	<-slow.arrived
	fail(t, stop())
	r.checkAge(slow.Store)
}

// hangingIdle is a repository that never answers a request about the Idle, and counts those that segments wait for.
type hangingIdle struct {
	store.Store
	puts, stats *atomic.Int64
}

func (s hangingIdle) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if !strings.HasSuffix(key, "idle.json") {
		return s.Store.Put(ctx, key, src, opts)
	}
	s.puts.Add(1)
	<-ctx.Done()
	return 0, context.Cause(ctx)
}

func (s hangingIdle) Stat(ctx context.Context, key string) (store.Object, error) {
	if !strings.HasSuffix(key, "idle.json") {
		return s.Store.Stat(ctx, key)
	}
	s.stats.Add(1)
	<-ctx.Done()
	return store.Object{}, context.Cause(ctx)
}

// If each segment waited for a second, these would exceed the time limit of awaitArchived.
// The Idle is optional, so it must not delay segments.
func TestSegmentsDoNotQueueBehindAnIdleThatHangs(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	hanging := hangingIdle{r.Repository, new(atomic.Int64), new(atomic.Int64)}
	r.Repository, r.MaxBytes = hanging, 1
	start(t, r.Options)
	etcdtest.Until(t, "an Idle", func(context.Context) bool { return hanging.puts.Load() > 0 })
	r.create("many", 150)
	r.awaitArchived(r.revision())
	if stats := hanging.stats.Load(); stats != 1 {
		t.Errorf("asked for the Idle %d times, want 1", stats)
	}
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
