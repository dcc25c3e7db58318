//go:build bench && linux

package archiver_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"

	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

const (
	loadClients = 64
	loadValue   = 1 << 10
	loadShare   = 0.7 // of the highest throughput
	quickly     = 2 * time.Second
	// backlog is the number of revisions to catch up, unless ARCHIVE_BENCH_REVISIONS sets another.
	backlog = 1_000_000
)

// stage is an etcd on one core. The load and the archiver share another one.
type stage struct {
	b       *testing.B
	program string
	etcd    string // endpoint
	client  *clientv3.Client
	repo    string
}

func newStage(b *testing.B) *stage {
	b.Helper()
	program, err := filepath.Abs("../../bin/etcdkit")
	fail(b, err)
	if _, err := os.Stat(program); err != nil {
		b.Fatal("run it by: make bench PKG=./snapshot/archiver")
	}
	if runtime.NumCPU() < 2 {
		b.Fatal("two cores are needed")
	}
	s := &stage{b: b, program: program, repo: b.TempDir() + "/"}
	pin(b, 0)
	s.etcd = etcdtest.StartServers(b, etcdtest.ServerOptions{Flags: []string{"--quota-backend-bytes=8000000000"}}).Endpoints()[0]
	pin(b, 1)
	s.client = etcdtest.Client(b, s.etcd)
	s.load(0, 2*time.Second)
	return s
}

// usualLoad returns loadShare of the highest throughput, in puts a second. Each round measures it again, because it
// changes with the size of the database and with the neighbours of a virtual machine.
func (s *stage) usualLoad() int { return int(loadShare * s.load(0, 8*time.Second)) }

// pin moves this process to a core, and with it everything that it starts from now on. That ends with the benchmark.
func pin(b *testing.B, core int) {
	b.Helper()
	var before, set unix.CPUSet
	fail(b, unix.SchedGetaffinity(0, &before))
	b.Cleanup(func() { setAffinity(b, before) })
	set.Set(core)
	setAffinity(b, set)
}

// setAffinity sets the cores of all threads of this process.
func setAffinity(b *testing.B, set unix.CPUSet) {
	b.Helper()
	threads, err := os.ReadDir("/proc/self/task")
	fail(b, err)
	for _, thread := range threads {
		id, err := strconv.Atoi(thread.Name())
		fail(b, err)
		if err := unix.SchedSetaffinity(id, &set); err != nil && !errors.Is(err, unix.ESRCH) {
			b.Fatal(err)
		}
	}
}

// load changes keys for a while, and returns the number of changes a second. perSecond limits them, 0 means no limit. After a
// pause of up to a second, the load catches up, because other programs may use the cores for a moment.
func (s *stage) load(perSecond int, duration time.Duration) float64 {
	s.b.Helper()
	ctx, cancel := context.WithTimeout(s.b.Context(), duration)
	defer cancel()
	return s.loadUntil(ctx, perSecond)
}

func (s *stage) loadUntil(ctx context.Context, perSecond int) float64 {
	limit := rate.NewLimiter(rate.Inf, 1)
	if perSecond > 0 {
		limit = rate.NewLimiter(rate.Limit(perSecond), perSecond)
		limit.AllowN(time.Now(), perSecond) // begins without a reserve
	}
	begin, count := time.Now(), atomic.Int64{}
	var wg sync.WaitGroup
	for range loadClients {
		wg.Go(func() {
			random := rand.NewChaCha8([32]byte{byte(rand.IntN(256)), byte(rand.IntN(256))})
			value := []byte(strings.Repeat("a text that can be compressed. ", loadValue/31+1)[:loadValue])
			for limit.Wait(ctx) == nil {
				_, _ = random.Read(value[:loadValue/2]) // never fails
				if _, err := s.client.Put(ctx, fmt.Sprintf("/registry/load/%06d", random.Uint64()%100_000), string(value)); err == nil {
					count.Add(1)
				}
			}
		})
	}
	wg.Wait()
	return float64(count.Load()) / time.Since(begin).Seconds()
}

// archive starts an archiver and waits until it has caught up. The returned function stops it.
func (s *stage) archive(interval time.Duration) (running *exec.Cmd, stop func()) {
	s.b.Helper()
	now, err := s.client.Get(s.b.Context(), "a", clientv3.WithCountOnly())
	fail(s.b, err)
	running = exec.CommandContext(s.b.Context(), s.program, "--endpoints", s.etcd, "snapshot", "archive", s.repo, "--interval", interval.String())
	running.Env = append(os.Environ(), "XDG_STATE_HOME="+s.repo+"state")
	var log strings.Builder
	running.Stderr = &log
	fail(s.b, running.Start())
	for deadline := time.Now().Add(10 * time.Minute); lastArchived(s.b, store.NewFolder(s.repo)) < now.Header.GetRevision(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.b.Fatalf("the archiver does not catch up:\n%s", log.String())
		}
		_, err := s.client.Put(s.b.Context(), "a", "b") // a log needs a change after its base
		fail(s.b, err)
	}
	return running, func() {
		s.b.Helper()
		fail(s.b, running.Process.Signal(syscall.SIGTERM))
		if err := running.Wait(); running.ProcessState.ExitCode() > 0 && running.ProcessState.ExitCode() < 128 {
			s.b.Fatalf("%v\n%s", err, log.String())
		}
	}
}

// processorTime returns the processor time that a process has used.
func processorTime(b *testing.B, pid int) time.Duration {
	b.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	fail(b, err)
	_, rest, _ := strings.Cut(string(raw), ") ")
	fields := strings.Fields(rest)
	user, err := strconv.Atoi(fields[11])
	fail(b, err)
	system, err := strconv.Atoi(fields[12])
	fail(b, err)
	return time.Duration(user+system) * 10 * time.Millisecond // USER_HZ is 100
}

// peakMemory returns the highest resident memory of a process in MiB.
func peakMemory(b *testing.B, pid int) float64 {
	b.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	fail(b, err)
	_, rest, _ := strings.Cut(string(raw), "VmHWM:")
	size, err := strconv.Atoi(strings.Fields(rest)[0])
	fail(b, err)
	return float64(size) / 1024
}

func median(all []float64) float64 {
	all = slices.Sorted(slices.Values(all))
	return all[len(all)/2]
}

// usage is the processor time for each put, in microseconds.
type usage struct{ etcd, load, archiver float64 }

// measure puts a load on etcd. archiver is nil if there is none.
func (s *stage) measure(perSecond int, archiver *exec.Cmd) (throughput float64, each usage) {
	s.b.Helper()
	times := func() (all usage) {
		var self unix.Rusage
		fail(s.b, unix.Getrusage(unix.RUSAGE_SELF, &self))
		all.load = float64(self.Utime.Nano()+self.Stime.Nano()) / 1e3
		all.etcd = 1e6 * metricOf(s.b, s.etcd, "process_cpu_seconds_total")
		if archiver != nil {
			all.archiver = float64(processorTime(s.b, archiver.Process.Pid).Microseconds())
		}
		return all
	}
	const duration = 8 * time.Second
	before := times()
	throughput = s.load(perSecond, duration)
	after, puts := times(), throughput*duration.Seconds()
	return throughput, usage{(after.etcd - before.etcd) / puts, (after.load - before.load) / puts, (after.archiver - before.archiver) / puts}
}

// BenchmarkThroughput compares the throughput of clients with and without an archiver, in turn. If other programs use the
// machine, that says little. The processor time for each put then shows what both cores would reach alone.
func BenchmarkThroughput(b *testing.B) {
	s := newStage(b)
	var measured, computed, etcd []float64
	for range 7 {
		perSecond := s.usualLoad()
		before, without := s.measure(perSecond, nil)
		archiver, stop := s.archive(quickly)
		during, with := s.measure(perSecond, archiver)
		stop()
		after, _ := s.measure(perSecond, nil)
		measured = append(measured, 2*during/(before+after))
		highest, left := 1/max(without.etcd, without.load), 1/max(with.etcd, with.load+with.archiver)
		computed = append(computed, min(1, left/(loadShare*highest)))
		etcd = append(etcd, with.etcd/without.etcd)
		b.Logf("of %d puts a second, %.0f without, %.0f with, %.0f without; µs for each put without %.0f, with %.0f", perSecond, before, during, after, without, with)
	}
	b.ReportMetric(median(measured), "throughput-with/without")
	b.ReportMetric(median(computed), "the-same-on-idle-cores")
	b.ReportMetric(median(etcd), "etcd-CPU-with/without")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkArchiver measures what an archiver needs for 2,000 puts a second of 1 KiB.
func BenchmarkArchiver(b *testing.B) {
	const perSecond = 2000
	s := newStage(b)
	archiver, stop := s.archive(watch.DefaultInterval)
	defer stop()
	const duration = 100 * time.Second
	before := processorTime(b, archiver.Process.Pid)
	reached := s.load(perSecond, duration)
	used := processorTime(b, archiver.Process.Pid) - before
	b.Logf("%.0f puts a second", reached)
	b.ReportMetric(used.Seconds()/duration.Seconds()*perSecond/reached, "cores")
	b.ReportMetric(peakMemory(b, archiver.Process.Pid), "MiB")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkBacklog measures the throughput of clients while an archiver catches up a million revisions, three times.
func BenchmarkBacklog(b *testing.B) {
	s := newStage(b)
	_, stop := s.archive(quickly)
	stop()
	revisions := backlog
	if text := os.Getenv("ARCHIVE_BENCH_REVISIONS"); text != "" {
		var err error
		revisions, err = strconv.Atoi(text)
		fail(b, err)
	}
	var ratios, times []float64
	for range 3 {
		s.fill(revisions)
		perSecond := s.usualLoad()
		before := s.load(perSecond, 10*time.Second)
		ctx, cancel := context.WithCancel(b.Context())
		during := make(chan float64, 1)
		go func() { during <- s.loadUntil(ctx, perSecond) }()
		began := time.Now()
		_, stop = s.archive(quickly)
		took := time.Since(began)
		cancel()
		with := <-during
		stop()
		after := s.load(perSecond, 10*time.Second)
		b.Logf("%.0f puts a second before, %.0f during the %s of catching up %d revisions, %.0f after", before, with, took.Round(time.Second), revisions, after)
		ratios, times = append(ratios, 2*with/(before+after)), append(times, took.Seconds())
	}
	b.ReportMetric(median(ratios), "throughput-with/without")
	b.ReportMetric(median(times), "s")
	b.ReportMetric(0, "ns/op")
}

// fill makes small changes, each with a revision of its own.
func (s *stage) fill(revisions int) {
	s.b.Helper()
	var wg sync.WaitGroup
	var next atomic.Int64
	for range 4 * loadClients {
		wg.Go(func() {
			for i := next.Add(1); int(i) <= revisions; i = next.Add(1) {
				if _, err := s.client.Put(s.b.Context(), fmt.Sprintf("/registry/old/%05d", i%50_000), fmt.Sprint("value ", i)); err != nil {
					s.b.Errorf("put: %v", err)
					return
				}
			}
		})
	}
	wg.Wait()
}
