//go:build bench

package snapshot_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/gendb"
)

// BenchmarkJudgedRestore compares the restore of an undamaged data directory of 1.4 GB, which compares its keys with its
// WAL, with the restore of its database alone. The goals are an x-time of at most 1.25, and at most 256 directory-MiB.
func BenchmarkJudgedRestore(b *testing.B) {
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
	cluster := etcdtest.NewServers(b, etcdtest.ServerOptions{})
	m := cluster.Members[0]
	measure(b, program, "snapshot", "restore", big, "--name", m.Name, "--initial-advertise-peer-urls", m.PeerURL, "--data-dir", m.DataDir, "--bump-revision", "none")
	check(os.Remove(big))
	cluster.Start()
	client := etcdtest.Client(b, m.Endpoint)
	for i := range 20_000 {
		key := fmt.Sprint("/registry/pods/new/p", i)
		_, err := client.Txn(b.Context()).If(clientv3.Compare(clientv3.ModRevision(key), "=", 0)).Then(clientv3.OpPut(key, strings.Repeat("x", 1024))).Commit()
		check(err)
	}
	m.Stop()
	for b.Loop() {
		databaseTime, databaseMemory, _ := measure(b, program, "snapshot", "restore", dbfile.PathIn(m.DataDir), "--skip-hash-check", "--data-dir", out)
		check(os.RemoveAll(out))
		directoryTime, directoryMemory, report := measure(b, program, "snapshot", "restore", m.DataDir, "--data-dir", out)
		check(os.RemoveAll(out))
		if strings.Contains(report, "not compared") {
			b.Fatal(report)
		}
		for unit, value := range map[string]float64{
			"database-s": databaseTime, "directory-s": directoryTime, "x-time": directoryTime / databaseTime,
			"database-MiB": databaseMemory, "directory-MiB": directoryMemory,
		} {
			b.ReportMetric(value, unit)
		}
	}
}
