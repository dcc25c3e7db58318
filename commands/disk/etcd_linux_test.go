package disk_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/tempdir"
)

// The metrics are made up, because no test can make the syncs of an etcd slow on every machine.
const slowSyncs = `# TYPE etcd_disk_wal_fsync_duration_seconds histogram
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.008"} 900
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.128"} 950
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.256"} 1000
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 1000
etcd_disk_wal_fsync_duration_seconds_sum 15
etcd_disk_wal_fsync_duration_seconds_count 1000
`

func TestAnOKNamesTheSlowSyncsOfTheRunningEtcd(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0]
	metrics := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, slowSyncs) }))
	defer metrics.Close()
	dir := lockedDataDir(t)
	manifest := `{kind: Pod, spec: {containers: [{name: etcd,
  command: [etcd, "--listen-client-urls=` + endpoint + `", "--listen-metrics-urls=` + metrics.URL + `"]}]}}`
	run := func(line string) (int, string) {
		var out clitest.LockedBuffer
		env := clitest.NewEnv(t, nil, &out, &out)
		env.Machine = machinetest.New(t, fstest.MapFS{"etc/kubernetes/manifests/etcd.yaml": {Data: []byte(manifest)}})
		return commands.Main(t.Context(), strings.Fields(line), env), strings.Join(strings.Fields(out.String()), " ")
	}

	for _, flags := range []string{"", "--quiet"} {
		code, out := run("etcdkit disk check " + dir + " --size 276000 --rounds 1 --duration 10m --skip-bandwidth --force --require p99=1h " + flags)
		if code != 0 || !strings.Contains(out, "the running etcd has itself measured a p99 above 128 ms") || !strings.HasSuffix(out, "still slow: etcdkit health") {
			t.Errorf("%q: exit code %d, want 0, the p99 of etcd and a next step:\n%s", flags, code, out)
		}
	}
	if _, out := run("etcdkit health --command-timeout 1m"); !strings.Contains(out, "1 of 1 voter") {
		t.Errorf("the next step does not check the member:\n%s", out)
	}
}

// lockedDataDir returns a data directory on a disk, whose database has the lock of a running etcd.
func lockedDataDir(t *testing.T) string {
	t.Helper()
	dir := tempdir.New(t)
	snap := filepath.Join(dir, "member", "snap")
	if err := os.MkdirAll(snap, 0o700); err != nil {
		t.Fatal(err)
	}
	db, err := os.Create(filepath.Join(snap, "db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	if err := syscall.Flock(int(db.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	return dir
}
