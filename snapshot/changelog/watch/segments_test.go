package watch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

// leaseClient only answers questions about leases, with err if it is set.
type leaseClient struct {
	Client
	err   error
	asked atomic.Int64
	delay time.Duration
	extra int64 // seconds that are added to each time to live
	since int64 // when the key of lease 7 was written
	conn  *grpc.ClientConn
}

func (c *leaseClient) ActiveConnection() *grpc.ClientConn { return c.conn }

func (c *leaseClient) TimeToLive(context.Context, clientv3.LeaseID, ...clientv3.LeaseOption) (*clientv3.LeaseTimeToLiveResponse, error) {
	c.asked.Add(1)
	time.Sleep(c.delay)
	return &clientv3.LeaseTimeToLiveResponse{GrantedTTL: 60 + c.extra, Keys: [][]byte{[]byte("7-0")}}, c.err
}

func (c *leaseClient) MemberList(context.Context, ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	return &clientv3.MemberListResponse{Members: []*etcdserverpb.Member{{ID: 1}}}, nil
}

func (c *leaseClient) Get(context.Context, string, ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	return &clientv3.GetResponse{Kvs: []*mvccpb.KeyValue{{Lease: 7, ModRevision: c.since}}}, nil
}

// fromEtcd is added to the ID of a lease that the member of leaseClient has chosen.
const fromEtcd = 1 << 48

// newSegments returns an empty log that begins at revision 5.
func newSegments(f Follower) *segments {
	f.Writer.Run = "0123abcd"
	return f.begin(Position{ClusterID: "00000000000000aa", Lineage: "l", First: 5})
}

// putsOf returns a transaction that creates a key for each lease. Lease 0 means none.
func putsOf(rev int64, leases ...int64) (events []*mvccpb.Event) {
	for i, lease := range leases {
		kv := &mvccpb.KeyValue{Key: fmt.Appendf(nil, "%d-%d", lease, i), CreateRevision: rev, ModRevision: rev, Version: 1, Lease: lease}
		events = append(events, &mvccpb.Event{Kv: kv})
	}
	return events
}

func (s *segments) addPuts(t *testing.T, rev int64, leases ...int64) {
	t.Helper()
	changes, err := recordsOf(putsOf(rev, leases...))
	if err == nil {
		err = s.add(t.Context(), changes)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// followUntilSignal follows a watch that has received revision 5, and gets a signal during the upload.
func followUntilSignal(t *testing.T, store func(context.Context) error) (Position, error) {
	t.Helper()
	ctx, signal := context.WithCancel(t.Context())
	defer signal()
	conn, err := grpc.NewClient("passthrough:///unused", grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close() // every read fails
	s := newSegments(Follower{Client: &leaseClient{conn: conn}, Now: time.Now, Store: func(ctx context.Context, _ *changelog.Manifest, _ []byte) error {
		signal()
		synctest.Wait()
		return store(ctx)
	}})
	s.Interval = time.Second
	w := &Watch{from: 5, queue: newQueue(t.Context(), "", 0), ended: make(chan struct{})}
	w.cancel = w.queue.end
	close(w.ended)
	_ = w.queue.push(&etcdserverpb.WatchResponse{Events: putsOf(5, 0)})
	return s.FollowWatch(ctx, w, s.end)
}

// A signal while a segment is stored does not lose it.
func TestASignalDoesNotInterruptStoring(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		if end, err := followUntilSignal(t, context.Context.Err); err != nil || end.First != 6 {
			t.Errorf("the log continues at revision %d, %v; want 6", end.First, err)
		}
	})
}

// If the last segment cannot be stored, Follow fails even after a signal.
func TestAFailureAfterASignalIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for want, store := range map[string]func(context.Context) error{
			"the disk is full":                      func(context.Context) error { return errors.New("the disk is full") },
			"the revisions from 5 are not archived": func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		} {
			if _, err := followUntilSignal(t, store); !strings.Contains(fmt.Sprint(err), want) || errors.Is(err, context.Canceled) {
				t.Errorf("%v, want %q", err, want)
			}
		}
	})
}

// If each upload takes longer than the interval, a segment still contains all changes that have waited for it.
func TestSlowUploadsDoNotSplitTheWaitingChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &Watch{queue: newQueue(t.Context(), "", 0)}
		s := newSegments(Follower{UpTo: 200, Store: func(_ context.Context, m *changelog.Manifest, _ []byte) error {
			if m.Last%10 != 5 {
				t.Fatalf("a segment has the revisions %d to %d, want 10 revisions", m.First, m.Last)
			}
			for i := range int64(10) {
				_ = w.queue.push(&etcdserverpb.WatchResponse{Events: putsOf(m.Last+1+i, 0)})
			}
			time.Sleep(DefaultInterval + time.Second)
			return nil
		}})
		s.addPuts(t, 5, 0)
		if err := s.receive(t.Context(), w); err != nil {
			t.Error(err)
		}
	})
}

// A segment has no mark if it is sealed within a second of the one before: by its size, or at the end of a run.
func TestASegmentWithoutAMarkHasTheTimeOfTheOneBefore(t *testing.T) {
	t.Parallel()
	ctx, repo, now := t.Context(), store.NewFolder(t.TempDir()), time.Now()
	var last *changelog.Manifest
	s := newSegments(Follower{MaxBytes: 1, Store: func(ctx context.Context, m *changelog.Manifest, data []byte) error {
		last = m
		return m.Store(ctx, repo, bytes.NewReader(data))
	}})
	s.pending = []changelog.Mark{{Revision: 5, From: now, To: now}}
	for rev := range int64(4) {
		s.addPuts(t, 5+rev, 0)
	}
	if m := AfterSegment(last).LastMark; m == nil || !m.To.Equal(now) {
		t.Errorf("the next run continues after %v, want %v", m, now)
	}
	objects, _ := repo.List(ctx, "")
	windows, err := repositorytest.Windows(ctx, repo, last.ClusterID, objects, []timeline.Backup{{Lineage: "l", Latest: 4, Completed: now.Add(-time.Hour)}}, nil)
	if err != nil || len(windows) != 1 || !windows[0].To.Equal(now) {
		t.Errorf("%+v, %v; want a window up to %v", windows, err, now)
	}
	log := &changelog.Log{Repository: repo, ClusterID: last.ClusterID, Lineage: "l"}
	if merged, err := log.Merge(ctx, now.Add(2*time.Hour), "0123abcd"); err != nil || merged != 2 {
		t.Errorf("merged %d segments, %v; want 2", merged, err)
	}
}

// A cluster that does not answer is asked once, and again after the next mark.
func TestUnansweredQuestionsAboutLeasesDoNotAddUp(t *testing.T) {
	t.Parallel()
	c := &leaseClient{err: context.DeadlineExceeded}
	s := newSegments(Follower{Client: c})
	s.addPuts(t, 5, fromEtcd+1)
	s.addPuts(t, 6, fromEtcd+2, fromEtcd+3)
	if c.asked.Load() != 1 || len(s.leases.ids) != 0 {
		t.Errorf("asked %d times, and knows %d leases; want 1 and 0", c.asked.Load(), len(s.leases.ids))
	}
	c.err = nil
	if err := s.addReading(t.Context(), reading{}); err != nil {
		t.Fatal(err)
	}
	s.addPuts(t, 7, fromEtcd+1, fromEtcd+2, fromEtcd+1)
	if c.asked.Load() != 3 || len(s.leases.ids) != 2 {
		t.Errorf("asked %d times, and knows %d leases; want 3 and 2", c.asked.Load(), len(s.leases.ids))
	}
}

// A key may never change again, and would be restored with a guessed time to live.
func TestAnUnansweredLeaseIsReadAgain(t *testing.T) {
	t.Parallel()
	c, stored := &leaseClient{err: context.DeadlineExceeded}, ""
	s := newSegments(Follower{Client: c, MaxBytes: 1, Store: func(_ context.Context, m *changelog.Manifest, data []byte) error {
		return m.Read(bytes.NewReader(data), nil, func(e changelog.Entry) error {
			if e.Lease != nil {
				stored += fmt.Sprintf("{%d %d}", e.Lease.ID%fromEtcd, e.Lease.TTL)
			}
			return nil
		})
	}})
	s.addPuts(t, 5, 7)
	s.addPuts(t, 6, fromEtcd+2)
	if err := s.seal(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.err, s = nil, s.begin(s.end) // another member
	for rev := range int64(3) {
		s.addPuts(t, 7+rev, 0)
	}
	if want := "{7 0}{7 60}{2 60}"; stored != want || c.asked.Load() != 3 {
		t.Errorf("stored the leases %s after %d requests, want %s after 3", stored, c.asked.Load(), want)
	}
}

// Two times with a reading of the monotonic clock are compared by it, so a wall clock that was set
// back would go unnoticed, and its time would be refused later.
func TestMarksHaveOnlyTheWallClock(t *testing.T) {
	t.Parallel()
	s := newSegments(Follower{})
	s.addPuts(t, 5, 0)
	now := time.Now()
	if err := s.addReading(t.Context(), reading{Revision: 5, From: now, To: now}); err != nil || s.end.LastMark == nil {
		t.Fatalf("no mark was written: %v", err)
	}
	if m := s.end.LastMark; strings.Contains(m.From.String()+m.To.String(), " m=") {
		t.Errorf("%s to %s: the mark has a reading of the monotonic clock", m.From, m.To)
	}
}

// Each of 1,000 responses has a new lease. The clock is simulated.
func TestManyLeasesDoNotDelayTheLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for want, c := range map[int]*leaseClient{1000: {delay: 50 * time.Millisecond}, 0: {delay: leaseTimeout, err: context.DeadlineExceeded}} {
			s, w, started := newSegments(Follower{Client: c, Interval: time.Hour}), &Watch{queue: newQueue(t.Context(), "", 0)}, time.Now()
			for i := range int64(1000) {
				_ = w.queue.push(&etcdserverpb.WatchResponse{Events: putsOf(5+i, fromEtcd+i)})
			}
			w.queue.end(errSilent)
			err := s.receive(t.Context(), w)
			if took := time.Since(started); !errors.Is(err, errSilent) || took > leaseTimeout || len(s.leases.ids) != want || s.open.LastRevision() != 1004 {
				t.Errorf("%d leases up to revision %d in %s, %v; want %d up to 1004", len(s.leases.ids), s.open.LastRevision(), took, err, want)
			}
		}
	})
}

func TestALeaseIsReadAgainAfterItsKeyHasLeftIt(t *testing.T) {
	t.Parallel()
	c := &leaseClient{}
	s := newSegments(Follower{Client: c})
	for i, step := range []struct {
		key          string
		lease, asked int64
	}{
		{"7-0", 7, 1},
		{"b", 7, 1},
		{"b", 0, 1},
		{"b", 7, 1},
		{"7-0", 7, 1},
		{"7-0", 0, 1},
		{"c", 7, 2},
		{"c", fromEtcd, 3},
		{"c", 0, 3},
		{"d", fromEtcd, 3},
	} {
		events := putsOf(5+int64(i), step.lease)
		events[0].Kv.Key = []byte(step.key)
		changes, err := recordsOf(events)
		if err := errors.Join(err, s.add(t.Context(), changes)); err != nil || c.asked.Load() != step.asked {
			t.Fatalf("step %d: asked %d times, %v; want %d", i, c.asked.Load(), err, step.asked)
		}
	}
}

// The key leaves its lease and gets it again in one response, so the new time to live is stored at the end of the segment.
func TestANewTimeToLiveDoesNotApplyToEarlierRevisions(t *testing.T) {
	t.Parallel()
	c, log := &leaseClient{}, &changelog.Log{Repository: store.NewFolder(t.TempDir()), ClusterID: "00000000000000aa"}
	s := newSegments(Follower{Client: c, Store: func(ctx context.Context, m *changelog.Manifest, data []byte) error {
		return m.Store(ctx, log.Repository, bytes.NewReader(data))
	}})
	s.addPuts(t, 5, 7)
	events := append(putsOf(6, 7), putsOf(7, 7)...)
	events[0].Kv.Lease, c.extra, c.since = 0, 40, 7
	changes, err := recordsOf(events)
	if err := errors.Join(err, s.add(t.Context(), changes), s.seal(t.Context())); err != nil {
		t.Fatal(err)
	}
	for upTo, want := range map[int64]int64{5: 60, 7: 100} {
		var last int64
		err := log.Each(t.Context(), 4, upTo, func(*mvccdb.Record) error { return nil }, func(_, ttl int64) error {
			last = ttl
			return nil
		})
		if err != nil || last != want {
			t.Errorf("at revision %d, the time to live is %d, %v; want %d", upTo, last, err, want)
		}
	}
}

// The lease is granted again after the changes were received, and before it is read.
func TestAnAnswerDoesNotApplyToChangesThatAreReceivedLater(t *testing.T) {
	t.Parallel()
	c := &leaseClient{since: 6}
	s := newSegments(Follower{Client: c})
	s.addPuts(t, 5, 7)
	if s.leases.ids[7] {
		t.Error("the answer was applied to a revision before the oldest key of the lease")
	}
	s.addPuts(t, 6, 7)
	if !s.leases.ids[7] || c.asked.Load() != 2 {
		t.Errorf("asked %d times, want 2, and the lease in the log", c.asked.Load())
	}
}

// The cluster may have been restored since the watch has received the changes.
func TestNoLeaseIsReadAfterTheWatchHasLostItsMember(t *testing.T) {
	t.Parallel()
	s := newSegments(Follower{Client: &leaseClient{}})
	s.watch = &Watch{queue: newQueue(t.Context(), "", 0)}
	s.watch.broken.Store(true)
	s.addPuts(t, 5, fromEtcd)
	if s.leases.ids[fromEtcd] || !s.end.unreadLeases[fromEtcd] {
		t.Error("the answer was used, or the next watch does not read the lease again")
	}
}

// The member may stop while a backlog is filled.
func TestTheLeasesOfABacklogComeFromItsSnapshot(t *testing.T) {
	t.Parallel()
	c := &leaseClient{err: context.DeadlineExceeded}
	s := newSegments(Follower{Client: c})
	s.members, s.stored = []uint64{1}, map[int64]int64{fromEtcd: 30}
	s.addPuts(t, 5, fromEtcd, fromEtcd+1)
	if c.asked.Load() > 0 || s.ttls[fromEtcd].ttl != 30 || len(s.leases.ids) != 2 {
		t.Errorf("asked %d times, and read %v", c.asked.Load(), s.ttls)
	}
}

// The watch begins before a base, so its first marks are older than the end of a log that this base has filled.
func TestAMarkFromBeforeTheEndOfTheLogIsNoWrongClock(t *testing.T) {
	t.Parallel()
	s := newSegments(Follower{Seen: func(seen Seen) {
		if seen.Behind > 0 {
			t.Errorf("the clock is reported as %s behind", seen.Behind)
		}
	}})
	for _, at := range []time.Time{time.Now(), time.Now().Add(-time.Minute)} {
		if err := s.addReading(t.Context(), reading{Revision: 1, From: at, To: at, readAt: at}); err != nil {
			t.Fatal(err)
		}
	}
}

// The end of a change log describes only what was stored.
func TestARefusedSegmentDoesNotDateTheEndOfTheLog(t *testing.T) {
	t.Parallel()
	var refusal error
	s := newSegments(Follower{Store: func(context.Context, *changelog.Manifest, []byte) error { return refusal }})
	for _, revision := range []int64{5, 6} {
		s.pending = []changelog.Mark{{Revision: revision, From: time.Unix(revision, 0), To: time.Unix(revision, 0)}}
		s.addPuts(t, revision, 0)
		if err := s.seal(t.Context()); !errors.Is(err, refusal) || s.end.LastMark == nil || s.end.LastMark.Revision != 5 {
			t.Errorf("%v, %+v; want the mark of revision 5", err, s.end.LastMark)
		}
		refusal = errors.New("the disk is full")
	}
}
