//go:build !windows

package parity_test

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/parity"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func TestLongEtcdctlOnFilesAsIn35(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	p := programs(t)
	p.Upstream = t.TempDir()
	link(t, reference.Path(t, reference.Etcdctl35), filepath.Join(p.Upstream, "etcdctl"))
	const status, restore = "etcdctl snapshot status ", "etcdctl snapshot restore "
	all := []string{
		status, status + "a b", "etcdctl snap st good.db", status + "good.db --endpoints={dead} --cacert=nothing",
		restore, restore + "a b", restore + "good.db", restore + "good.db --data-dir taken", restore + "good.db --data-dir folder",
		restore + "good.db --name m1 --initial-cluster m1=http://127.0.0.1:1 --initial-advertise-peer-urls http://127.0.0.1:1 --initial-cluster-token t",
		restore + "good.db --data-dir o1 --name m1", restore + "good.db --data-dir o2 --wal-dir o2-wal --initial-memory-map-size 1000000",
		restore + "good.db --data-dir o3 --bump-revision 1000 --mark-compacted", restore + "good.db --data-dir o4 --bump-revision 3",
		restore + "no-trailer --data-dir o5 --skip-hash-check", "etcdctl --endpoints {dead} --cacert nothing snapshot restore good.db --data-dir o6",
		"etcdctl defrag --data-dir default.etcd", "etcdctl defrag --data-dir m1.etcd --cluster", "etcdctl defrag --data-dir nothing",
	}
	for _, format := range []string{"simple", "json", "fields", "table", "protobuf", "bogus"} {
		all = append(all, "etcdctl --write-out="+format+" snapshot status good.db")
	}
	for _, file := range []string{"nothing", "empty", "long.txt", "truncated", "no-trailer", "bad-value"} {
		all = append(all, status+file, restore+file+" --data-dir out-"+file)
	}
	variables := parity.L(status + "good.db")
	variables.Env = []string{"ETCDCTL_API=3", "ETCDCTL_WRITE_OUT=json"}
	parity.Scenario{Members: 1, Prepare: files, Lines: append(parity.Lines(all...), variables)}.Run(t, p, []parity.Difference{
		{Line: status + "truncated", Reason: "upstream crashes", Code: 1, Stderr: "the file is truncated"},
	})
}

func TestBackupScriptFor35(t *testing.T) {
	t.Parallel()
	backupScript(t, reference.Etcd37)
}

func TestLongBackupScriptFor35OnItsServer(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	backupScript(t, reference.Etcd35)
}

// backupScript saves, checks, defragments and restores under the name etcdctl, and starts the server on the result.
func backupScript(t *testing.T, server reference.Program) {
	t.Helper()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: server})
	m, dir := servers.Members[0], t.TempDir()
	files(t, dir)
	link(t, candidate, filepath.Join(dir, "etcdctl"))
	command := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "etcdctl"), args...)
		cmd.Dir, cmd.Env = dir, []string{"ETCDCTL_API=3", "ETCDCTL_ENDPOINTS=" + servers.Endpoints()[0], "ETCDCTL_DIAL_TIMEOUT=2m", "ETCDCTL_COMMAND_TIMEOUT=2m"}
		return cmd
	}
	expect := func(code int, text string, args ...string) {
		t.Helper()
		cmd := command(args...)
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), text) {
			t.Fatalf("%v: %v, want exit code %d and %q\n%s", args, err, code, text, out)
		}
	}
	expect(0, "OK", "put", "a", "in the backup")
	expect(0, "Snapshot saved", "snapshot", "s", "s.db")
	expect(0, "OK", "put", "a", "later")
	expect(0, "| REVISION | TOTAL KEYS | TOTAL SIZE |\n", "-w", "table", "snapshot", "status", "s.db")
	expect(1, "the file is truncated", "snapshot", "status", "truncated")
	expect(1, "snapshot missing hash", "snapshot", "restore", "truncated")
	defragWhileStopping(t, command("defrag", "--data-dir", m.DataDir), m)
	if err := os.RemoveAll(m.DataDir); err != nil {
		t.Fatal(err)
	}
	name, peer, _ := strings.Cut(servers.InitialCluster(), "=")
	expect(0, "Deprecated", "snapshot", "restore", "s.db", "--data-dir", m.DataDir,
		"--name", name, "--initial-cluster", servers.InitialCluster(), "--initial-advertise-peer-urls", peer)
	expect(0, "finished defragmenting", "defrag", "--data-dir", m.DataDir)
	m.Start()
	expect(0, "in the backup", "get", "a")
}

// defragWhileStopping stops the member as soon as defrag waits for it.
func defragWhileStopping(t *testing.T, defrag *exec.Cmd, m *etcdtest.Server) {
	t.Helper()
	stderr, err := defrag.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := defrag.Start(); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		t.Log(lines.Text())
		if strings.HasPrefix(lines.Text(), "waiting for etcd to close") {
			m.Stop()
		}
	}
	if err := defrag.Wait(); err != nil || m.Running() {
		t.Fatalf("defrag must wait for etcd and then succeed: %v", err)
	}
}
