package restorecmd_test

import (
	"errors"
	"os/exec"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

func TestUpstreamRestoresThePlainSnapshotOfAnySource(t *testing.T) {
	t.Parallel()
	checkPlainSnapshots(t, reference.Etcd37)
}

func TestLongAPlainSnapshotKeepsItsStorageVersion(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for _, server := range reference.OlderServers() {
		checkPlainSnapshots(t, server)
	}
}

func checkPlainSnapshots(t *testing.T, server reference.Program) {
	old, repo := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: server}), t.TempDir()+"/"
	do := func(args ...string) string {
		t.Helper()
		code, out, errs := clitest.Kit(t, append(args, "--endpoints", old.Endpoints()[0])...)
		if code != 0 {
			t.Fatalf("%q: exit code %d\n%s", args, code, errs)
		}
		return strings.TrimSpace(out)
	}
	for _, value := range []string{"saved", "logged"} {
		do("put", "key", value)
		do("snapshot", "archive", repo, "--once")
	}
	do("put", "key", "newest")
	old.Members[0].Kill()
	member := snapshottest.MemberOf(old, 0)
	for want, source := range map[string][]string{"saved": {repo + do("snapshot", "list", repo, "-o", "name")}, "logged": {repo + "@end"}, "newest": {member.DataDir, "--compact"}} {
		folder := t.TempDir()
		file := do(append([]string{"snapshot", "restore", "--files-to", folder, "-o", "jsonpath={.files.snapshot}"}, source...)...)
		if got := clitest.Entries(t, folder); len(got) != 1 {
			t.Errorf("%s: the directory has %q, want only the snapshot", source, got)
		}
		if got := do("db", "info", file); !strings.Contains(got, member.PeerURLs[0]) {
			t.Errorf("%s: the snapshot lacks the old member:\n%s", source, got)
		}
		restored := etcdtest.NewServers(t, etcdtest.ServerOptions{Program: server})
		m := snapshottest.MemberOf(restored, 0)
		out, err := exec.CommandContext(t.Context(), reference.Path(t, reference.Etcdutl), "snapshot", "restore", file, "--data-dir", m.DataDir,
			"--name", m.Name, "--initial-cluster", m.InitialCluster, "--initial-advertise-peer-urls", m.PeerURLs[0]).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", source, err, out)
		}
		restored.Start()
		client := etcdtest.Client(t, restored.Endpoints()...)
		got, err := client.Get(t.Context(), "key")
		if err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != want || got.Header.Revision <= restore.UsualBump {
			t.Fatalf("%s: got %v, %v; want %s after a bump", source, got, err, want)
		}
		if _, err := client.Get(t.Context(), "key", clientv3.WithRev(got.Header.Revision-1)); !errors.Is(err, rpctypes.ErrCompacted) {
			t.Errorf("%s: reading before the bump: %v", source, err)
		}
	}
}
