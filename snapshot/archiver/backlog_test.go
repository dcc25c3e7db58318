package archiver_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// stalling is a repository that calls wait before it stores an object.
type stalling struct {
	store.Store
	wait func(key string)
}

func (s stalling) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	s.wait(key)
	return s.Store.Put(ctx, key, src, opts)
}

// holdUpload stalls the first upload of an object with a text in its key. during waits for this upload, and lets it continue after
// fn has returned.
func (r *rig) holdUpload(text string) (during func(fn func())) {
	var stalled atomic.Bool
	stall, resume := context.WithCancel(r.t.Context())
	r.Repository = stalling{r.Repository, func(key string) {
		if strings.Contains(key, text) {
			stalled.Store(true)
			<-stall.Done()
		}
	}}
	return func(fn func()) {
		defer resume()
		etcdtest.Until(r.t, "an upload beside a watch that is up to date", func(context.Context) bool {
			return stalled.Load() && r.watchers() == 1 && r.metric("etcd_debugging_mvcc_slow_watcher_total") == 0
		})
		fn()
	}
}

func (r *rig) metric(name string) float64 { return metricOf(r.t, r.servers.Endpoints()[0], name) }

// flood writes 40 revisions that do not fit into the memory of a watch, and returns the last one.
func (r *rig) flood() int64 {
	for i := range 40 {
		_, err := r.client.Put(r.t.Context(), "large", fmt.Sprint(i, strings.Repeat("x", 300<<10)))
		fail(r.t, err)
	}
	return r.revision()
}

// The watch keeps receiving during every upload, so etcd sends no old changes, and a busy cluster gets no further base.
func TestAnUploadLeavesNoBacklog(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		object string
		missed int
		bases  int
	}{
		"the first base":        {".json", 0, 1},
		"a segment":             {"/log/0", 1, 1},
		"the base of a backlog": {".json", 30, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, 1)
			r.MaxBacklog, r.Connect = 10, nil
			r.write(3)
			if tc.missed > 0 {
				r.once()
				etcdtest.Fill(t, r.client, "missed/", 1, 1)
				r.write(tc.missed)
			}
			during := r.holdUpload(tc.object)
			start(t, r.Options)
			const watches = `grpc_server_started_total{grpc_method="Watch",grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"}`
			end, before := int64(0), 0.0
			during(func() { end, before = r.flood(), r.metric(watches) })
			r.awaitArchived(end)
			r.checkEnd(end)
			if more := r.metric(watches) - before; more > 0 || len(r.bases()) != tc.bases || r.reported("gap") {
				t.Errorf("%g more watches; want 0, %d bases and no gap: %q", more, tc.bases, r.events)
			}
		})
	}
}

func TestChangesWithoutRoomAreReadFromABase(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.MaxBacklog, r.MaxSpool = 10, 1<<20
	r.once()
	during := r.holdUpload("/log/0")
	start(t, r.Options)
	end := int64(0)
	during(func() {
		r.flood()
		etcdtest.Until(t, "the end of the watch", func(context.Context) bool { return r.watchers() == 0 })
		end = r.write(20)
	})
	r.awaitArchived(end)
	r.checkComplete(r.bases()[0].Revision, end)
	r.checkEnd(end)
	if len(r.bases()) != 2 || r.reported("gap") {
		t.Errorf("want a second base, and no gap: %q", r.events)
	}
}

// The watch has received changes of a history that ends before the base is saved. They must not be added to this base.
func TestAWatchFromBeforeARestoreIsDropped(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.write(3)
	rollBack := r.copyDisk()
	var once sync.Once
	r.Connect, r.Report = nil, func(e archiver.Event) {
		r.report(e)
		if strings.HasPrefix(e.Text, "saving a base") {
			once.Do(func() {
				r.write(20)
				etcdtest.Until(t, "a watch that is up to date", func(context.Context) bool { return r.metric("etcd_debugging_mvcc_slow_watcher_total") == 0 })
				r.write(5)
				rollBack()
			})
		}
	}
	end := int64(0)
	r.Saved = func(*snapshot.Saved) { end = r.write(5) }
	r.once()
	r.checkEnd(end)
	if last := lastArchived(t, r.Repository); last != end || len(r.bases()) != 1 {
		t.Errorf("the log ends at revision %d, want %d and one base: %q", last, end, r.events)
	}
}

// An alert needs the lag most if the first upload hangs.
func TestTheLagGrowsDuringAnUpload(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	var status atomic.Pointer[archiver.Status]
	r.Observe = func(s archiver.Status) { status.Store(&s) }
	r.Saved = func(*snapshot.Saved) { etcdtest.Fill(t, r.client, "early/", 1, 1) }
	during := r.holdUpload("/log/0")
	start(t, r.Options)
	during(func() {
		end := r.write(5)
		etcdtest.Until(t, "the lag", func(context.Context) bool { s := status.Load(); return s.Revision+s.Lag == end })
		if status.Load().CompleteUntil.IsZero() {
			t.Error("the archive has a base, but the time of its end is unknown")
		}
	})
}

// Each attempt reads the whole database from a member, and adds a backup.
func TestBasesBecomeRareIfTheLogCannotBeStored(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.once()
	r.write(20)
	r.MaxBacklog, r.Repository = 10, losingData{r.Repository, ".log"}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- archiver.Run(ctx, r.Options) }()
	etcdtest.Until(t, "a longer pause", func(context.Context) bool { return r.reported("the next base follows in 2 s") || len(r.bases()) > 4 })
	stop()
	if <-done == nil || !r.reported("the next base follows in 2 s") {
		t.Errorf("want a pause that doubles, and an error at the end: %q", r.events)
	}
}

func TestChangesDuringTheUploadOfABaseGetTheirTimes(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.MaxBacklog = 10
	r.write(3)
	r.once()
	r.write(30)
	during := r.holdUpload(".json")
	start(t, r.Options)
	const reads = `grpc_server_started_total{grpc_method="Status",grpc_service="etcdserverpb.Maintenance",grpc_type="unary"}`
	var want, end int64
	var at time.Time
	during(func() {
		want = r.attach("key", 0)
		before := r.metric(reads)
		etcdtest.Until(t, "a complete mark", func(context.Context) bool { return r.metric(reads) >= before+3 })
		at, end = time.Now(), r.attach("key", 0)
	})
	r.awaitArchived(end)
	etcdtest.Until(t, "a later end of the log", func(context.Context) bool { return r.endOf().After(at) })
	o, err := repository.OpenBackup(t.Context(), r.Repository, "", "latest", repository.OpenOptions{Time: at})
	fail(t, err)
	defer o.Close()
	if o.Revision != want || r.reported("clock") {
		t.Errorf("a time during the upload selects revision %d, want %d and no warning about the clock", o.Revision, want)
	}
}
