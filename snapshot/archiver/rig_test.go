package archiver_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// Variables of an archiver that runs as a process of its own, so that it can be killed and paused.
const (
	endpointsVariable = "ETCDKIT_TEST_ENDPOINTS"
	repoVariable      = "ETCDKIT_TEST_REPOSITORY"
	intervalVariable  = "ETCDKIT_TEST_INTERVAL"
)

// Lines that such a process prints when it becomes active, and when it no longer is.
const (
	nowActive = "STATE: ACTIVE"
	nowIdle   = "STATE: IDLE"
)

func TestMain(m *testing.M) {
	if os.Getenv(repoVariable) == "" {
		machinetest.Main(m)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	dir := os.Getenv(repoVariable)
	opts := options(strings.Split(os.Getenv(endpointsVariable), ","), &faulty{store.NewFolder(dir), faultOf(dir)})
	opts.Report = func(e archiver.Event) { fmt.Println(e.Text) }
	active := false
	opts.Observe = func(s archiver.Status) {
		if s.Active != active {
			fmt.Println(map[bool]string{true: nowActive, false: nowIdle}[s.Active])
		}
		active = s.Active
	}
	if interval, err := time.ParseDuration(os.Getenv(intervalVariable)); err == nil {
		opts.Interval = interval
	}
	if err := archiver.Run(ctx, opts); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

// faulty is a repository that fails or stalls as long as a file says so.
type faulty struct {
	store.Store
	file string
}

// faultOf returns the path of the file for a repository. It contains "fail" or "stall".
func faultOf(dir string) string { return strings.TrimSuffix(dir, "/") + ".fault" }

func (f *faulty) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	for {
		fault, err := os.ReadFile(f.file)
		switch {
		case err != nil:
			return f.Store.Put(ctx, key, src, opts)
		case string(fault) == "fail":
			return 0, store.ErrUnreachable
		}
		select {
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func fail(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func dial(endpoints ...string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints: endpoints, Logger: zap.NewNop(), DialTimeout: time.Minute, DialKeepAliveTime: 2 * time.Second, DialKeepAliveTimeout: 6 * time.Second,
	})
}

// options returns the options of an archiver that stores segments quickly.
func options(endpoints []string, repo store.Store) archiver.Options {
	return archiver.Options{
		Source: snapshot.Source{
			Endpoints: endpoints,
			Dial:      func(_ context.Context, endpoint string) (snapshot.Client, error) { return dial(endpoint) },
		},
		Dial:       func(_ context.Context, endpoint string) (archiver.Client, error) { return dial(endpoint) },
		Connect:    func(_ context.Context, own ...string) (*clientv3.Client, error) { return dial(own...) },
		Repository: repo, Save: snapshot.SaveOptions{Codec: codec.Codec{Compression: "zstd"}, Now: time.Now},
		Interval: 50 * time.Millisecond,
	}
}

// rig is a cluster with an archive and a ledger.
type rig struct {
	archiver.Options
	t       *testing.T
	servers *etcdtest.Servers
	client  *clientv3.Client
	lease   clientv3.LeaseID
	random  *rand.Rand
	ledger  snapshottest.Ledger
	lineage string           // of the history that restore selects; "" if there is only one
	hashes  map[int64]uint32 // of the live cluster after a compaction at exactly this revision

	mu     sync.Mutex
	events []string
}

func newRig(t *testing.T, members int) *rig {
	t.Helper()
	return newRigOf(t, etcdtest.ServerOptions{Members: members})
}

func newRigOf(t *testing.T, servers etcdtest.ServerOptions) *rig {
	t.Helper()
	r := &rig{t: t, servers: etcdtest.StartServers(t, servers), random: rand.New(rand.NewPCG(3, 3)), ledger: snapshottest.Ledger{}, hashes: map[int64]uint32{}}
	r.client = etcdtest.Client(t, r.servers.Endpoints()...)
	lease, err := r.client.Grant(t.Context(), 3600)
	fail(t, err)
	r.lease = lease.ID
	r.Options = options(r.servers.Endpoints(), store.NewFolder(t.TempDir()))
	r.Report = r.report
	t.Cleanup(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if t.Failed() {
			t.Logf("the archiver reported:\n%s", strings.Join(r.events, "\n"))
		}
	})
	return r
}

func (r *rig) report(e archiver.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, e.Text)
}

// reported reports whether an event contains a text.
func (r *rig) reported(text string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.events, func(event string) bool { return strings.Contains(event, text) })
}

// write makes changes, and returns the revision after them.
func (r *rig) write(n int) int64 {
	r.t.Helper()
	for range n {
		fail(r.t, r.ledger.Write(r.t.Context(), r.client, r.random, r.lease))
	}
	return r.revision()
}

func (r *rig) revision() int64 {
	r.t.Helper()
	now, err := r.client.Get(r.t.Context(), "a", clientv3.WithCountOnly())
	fail(r.t, err)
	return now.Header.Revision
}

// start runs an archiver until stop is called, which returns its error.
func start(t *testing.T, opts archiver.Options) (stop func() error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- archiver.Run(ctx, opts) }()
	stop = sync.OnceValue(func() error {
		cancel()
		return <-done
	})
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Errorf("the archiver failed: %v", err)
		}
	})
	return stop
}

// startProcess runs an archiver as a process of its own.
func (r *rig) startProcess(env ...string) *process.Process {
	r.t.Helper()
	self, err := os.Executable()
	fail(r.t, err)
	env = append(env, endpointsVariable+"="+strings.Join(r.servers.Endpoints(), ","), repoVariable+"="+r.Repository.URL())
	return process.Start(r.t, process.Command{Path: self, Env: append(os.Environ(), env...), Log: filepath.Join(r.t.TempDir(), "log")})
}

// isActive reports whether an archiver has the lock, as far as it knows.
func isActive(p *process.Process) bool {
	log := p.Log()
	return strings.LastIndex(log, nowActive) > strings.LastIndex(log, nowIdle)
}

// segments returns the manifests of the log, in the order of their revisions.
func (r *rig) segments() (all []*changelog.Manifest) {
	r.t.Helper()
	objects, err := r.Repository.List(r.t.Context(), "")
	fail(r.t, err)
	for _, o := range objects {
		if !strings.Contains(o.Key, "/log/0") || !strings.HasSuffix(o.Key, ".json") || strings.Contains(o.Key, ".pack") {
			continue
		}
		body, _, err := r.Repository.Get(r.t.Context(), o.Key)
		fail(r.t, err)
		raw, err := io.ReadAll(body)
		fail(r.t, errors.Join(err, body.Close()))
		m, err := changelog.Parse(o.Key, raw)
		fail(r.t, err)
		all = append(all, m)
	}
	return all
}

// awaitArchived waits until the log contains a revision.
func (r *rig) awaitArchived(revision int64) {
	r.t.Helper()
	etcdtest.Until(r.t, fmt.Sprintf("revision %d in the log", revision), func(context.Context) bool {
		return slices.ContainsFunc(spans(r.t, r.Repository), func(s [2]int64) bool { return s[0] <= revision && revision <= s[1] })
	})
}

// spans returns the first and the last revision of each segment and pack in a repository.
func spans(t testing.TB, repo store.Store) (all [][2]int64) {
	t.Helper()
	objects, err := repo.List(t.Context(), "")
	fail(t, err)
	for _, o := range objects {
		var s [2]int64
		_, name, _ := strings.Cut(o.Key, "/log/")
		if _, err := fmt.Sscanf(name, "%d-%d-", &s[0], &s[1]); err == nil && strings.HasSuffix(name, ".json") {
			all = append(all, s)
		}
	}
	return all
}

// lastArchived returns the last revision in the log.
func lastArchived(t testing.TB, repo store.Store) (last int64) {
	t.Helper()
	for _, s := range spans(t, repo) {
		last = max(last, s[1])
	}
	return last
}

// metricOf returns a metric of a member.
func metricOf(t testing.TB, endpoint, name string) (value float64) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, endpoint+"/metrics", nil)
	fail(t, err)
	response, err := http.DefaultClient.Do(request)
	fail(t, err)
	defer response.Body.Close()
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		if _, err := fmt.Sscanf(lines.Text(), name+" %g", &value); err == nil {
			return value
		}
	}
	t.Fatalf("%s has no metric %s", endpoint, name)
	return 0
}

// awaitLog waits until an archiver has taken the first base and writes the log. It returns the revision of
// the base.
func (r *rig) awaitLog() int64 {
	r.t.Helper()
	etcdtest.Until(r.t, "a log", func(context.Context) bool {
		r.write(1)
		return len(r.segments()) > 0
	})
	return r.segments()[0].First - 1
}

// restore returns the keys at a revision. It also compares the hash.
func (r *rig) restore(revision int64) string {
	r.t.Helper()
	restored := r.restoreAs(revision, snapshottest.Single(filepath.Join(r.t.TempDir(), "restored")))
	if live, known := r.hashes[revision]; known && live != restored.Report.HashKV.Hash {
		r.t.Errorf("revision %d has the hash %x, want %x", revision, restored.Report.HashKV.Hash, live)
	}
	content := snapshottest.ContentOf(r.t, restored.DataDir)
	fail(r.t, os.RemoveAll(restored.DataDir)) // its log takes 64 MiB
	return content
}

// restoreAs restores a revision from the newest base before it and the log.
func (r *rig) restoreAs(revision int64, opts restore.Options) *restore.Restored {
	r.t.Helper()
	all, err := repository.List(r.t.Context(), r.Repository, "")
	fail(r.t, err)
	all = slices.DeleteFunc(all, func(b *repository.Backup) bool {
		return !b.Good() || b.Revision > revision || (r.lineage != "" && b.Lineage != r.lineage)
	})
	if len(all) == 0 {
		r.t.Fatalf("no base before revision %d", revision)
	}
	base := slices.MaxFunc(all, func(a, b *repository.Backup) int { return int(a.Revision - b.Revision) })
	o, err := repository.OpenBackup(r.t.Context(), r.Repository, base.ClusterID, base.Name, repository.OpenOptions{})
	fail(r.t, err)
	defer o.Close()
	opts.ToRevision = revision
	restored, err := restore.Run(r.t.Context(), restore.Source{
		Name: base.Name, Reader: o, Size: o.Size, Revision: base.Revision,
		Changes: &changelog.Log{Repository: r.Repository, ClusterID: base.ClusterID, Lineage: base.Lineage},
	}, opts)
	fail(r.t, err)
	return restored
}

// checkSome restores some revisions after the first base, at random, and compares them with the ledger.
func (r *rig) checkSome(after int64, count int) {
	r.t.Helper()
	revisions := slices.DeleteFunc(slices.Sorted(maps.Keys(r.ledger)), func(revision int64) bool { return revision <= after })
	if len(revisions) < count {
		r.t.Fatalf("the ledger has %d revisions after %d, want %d", len(revisions), after, count)
	}
	for _, i := range r.random.Perm(len(revisions))[:count] {
		revision := revisions[i]
		if got := r.restore(revision); got != r.ledger[revision] {
			r.t.Errorf("revision %d:\n%s\nwant\n%s", revision, got, r.ledger[revision])
		}
	}
}
