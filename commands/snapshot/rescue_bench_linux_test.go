//go:build bench

package snapshot_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/gendb"
)

// BenchmarkRescue compares the rescue of a 1.4 GB database whose last commit is torn with the restore of the
// undamaged data directory. The goals are an x-time of at most 2, and an x-memory of at most 1.
func BenchmarkRescue(b *testing.B) {
	check := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	dir := b.TempDir()
	program, big, out := filepath.Join(dir, "etcdkit"), filepath.Join(dir, "big.db"), filepath.Join(dir, "out")
	check(exec.CommandContext(b.Context(), "go", "build", "-ldflags=-s -w", "-o", program, "../../cmd/etcdkit").Run())
	check(gendb.Write(b.Context(), big, gendb.Options{Keys: 1_000_000, ValueBytes: 1024}))
	cluster := etcdtest.NewServers(b, etcdtest.ServerOptions{Flags: []string{"--backend-batch-interval", "1h", "--backend-batch-limit", "300"}})
	m := cluster.Members[0]
	measure(b, program, "snapshot", "restore", big, "--name", m.Name, "--initial-advertise-peer-urls", m.PeerURL, "--data-dir", m.DataDir, "--bump-revision", "none")
	check(os.Remove(big))
	cluster.Start()
	client := etcdtest.Client(b, m.Endpoint)
	for i := range 1000 {
		_, err := client.Put(b.Context(), fmt.Sprint("/registry/pods/new/p", i), strings.Repeat("x", 1024))
		check(err)
	}
	m.Kill()
	db, err := os.OpenFile(filepath.Join(m.DataDir, "member", "snap", "db"), os.O_RDWR, 0)
	check(err)
	defer db.Close()
	meta, root := make([]byte, 2*4096), make([]byte, 4096)
	_, err = db.ReadAt(meta, 0)
	check(err)
	_, err = db.ReadAt(root, lastRoot(meta))
	check(err)
	for b.Loop() {
		restoreTime, restoreMemory, _ := measure(b, program, "snapshot", "restore", m.DataDir, "--data-dir", out)
		check(os.RemoveAll(out))
		_, err = db.WriteAt(make([]byte, len(root)), lastRoot(meta))
		check(err)
		rescueTime, rescueMemory, report := measure(b, program, "snapshot", "rescue", m.DataDir, "--to", out)
		if !strings.Contains(report, "1001000 keys") {
			b.Fatal(report)
		}
		_, err = db.WriteAt(root, lastRoot(meta))
		check(err)
		check(os.RemoveAll(out))
		for unit, value := range map[string]float64{
			"restore-s": restoreTime, "rescue-s": rescueTime, "x-time": rescueTime / restoreTime,
			"restore-MiB": restoreMemory, "rescue-MiB": rescueMemory, "x-memory": rescueMemory / restoreMemory,
		} {
			b.ReportMetric(value, unit)
		}
	}
}

// measure returns the seconds and the most resident MiB of a program, and its output. The usage that wait returns
// would include the memory of this process.
func measure(b *testing.B, program string, args ...string) (seconds, mebibytes float64, output string) {
	b.Helper()
	var out bytes.Buffer
	cmd, start, done := exec.CommandContext(b.Context(), program, args...), time.Now(), make(chan error)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	go func() { done <- cmd.Wait() }()
	for {
		select {
		case err := <-done:
			if err != nil {
				b.Fatalf("%q: %v\n%s", args, err, &out)
			}
			return time.Since(start).Seconds(), mebibytes, out.String()
		case <-time.After(20 * time.Millisecond):
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid))
			var kibibytes float64
			_, peak, _ := strings.Cut(string(status), "VmHWM:")
			_, _ = fmt.Sscan(peak, &kibibytes)
			mebibytes = max(mebibytes, kibibytes/1024)
		}
	}
}
