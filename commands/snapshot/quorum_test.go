package snapshot_test

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
)

// loseQuorum kills the second of two members, and returns an endpoint of the first. There, a request that would wait for
// quorum until its timeout fails at once.
func loseQuorum(t *testing.T, cluster *etcdtest.Servers) (endpoint string) {
	t.Helper()
	cluster.Members[1].Kill()
	return faultproxy.StartGRPC(t, cluster.Endpoints()[0], faultproxy.GRPCHooks{Before: func(_ context.Context, call faultproxy.Call) error {
		if needsQuorum(call) {
			return status.Error(codes.Aborted, "fault of a test") // the client does not retry it
		}
		return nil
	}})
}

func needsQuorum(call faultproxy.Call) bool {
	switch path.Base(call.Method) {
	case "Status", "Snapshot", "Watch":
		return false
	case "Range", "RangeStream":
		var read pb.RangeRequest
		return proto.Unmarshal([]byte(call.Body), &read) != nil || !read.Serializable
	case "MemberList":
		var list pb.MemberListRequest
		return proto.Unmarshal([]byte(call.Body), &list) != nil || list.Linearizable
	}
	return true
}

// A job that saves an outdated backup must not look like a success, but the backup may be the last one.
func TestABackupWithoutQuorumFailsIfQuorumIsRequired(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 2, Elections: true})
	repo := t.TempDir() + "/"
	save := []string{"etcdkit", "--endpoints", loseQuorum(t, cluster), "snapshot", "save", repo, "--keep-last", "1"}
	if code, _, stderr := clitest.Run(t, save...); code != 0 || !strings.Contains(stderr, "quorum") {
		t.Errorf("exit code %d, want a warning:\n%s", code, stderr)
	}
	code, stdout, stderr := clitest.Run(t, append(save, "--require-quorum")...)
	if code != 4 || !strings.HasPrefix(stdout, "Saved ") || !strings.Contains(stderr, "has no quorum") {
		t.Errorf("exit code %d, want 4 and a backup:\n%s%s", code, stdout, stderr)
	}
	metrics := filepath.Join(t.TempDir(), "save.prom")
	code, _, stderr = clitest.Run(t, append(save, "--metrics-file", metrics)...)
	if written, _ := os.ReadFile(metrics); code != 4 || !strings.Contains(string(written), "etcdkit_backup_success 0") {
		t.Errorf("exit code %d, want the same failure as in the metrics:\n%s%s", code, stderr, written)
	}
	if code, _, stderr := clitest.Run(t, "etcdkit", "snapshot", "age", repo); code != 3 || !strings.Contains(stderr, "without quorum") {
		t.Errorf("age: exit code %d, want 3 and the cause:\n%s", code, stderr)
	}
	files, _ := filepath.Glob(repo + "*/*.db")
	for _, args := range [][]string{{files[0]}, {repo, "--all"}} {
		if code, _, stderr := clitest.Kit(t, append([]string{"snapshot", "verify"}, args...)...); code != 0 || !strings.Contains(stderr, "without quorum") {
			t.Errorf("verify %s: exit code %d, want a warning:\n%s", args, code, stderr)
		}
	}
	if _, stdout, _ := clitest.Run(t, "etcdkit", "snapshot", "list", repo); strings.Count(stdout, "without quorum") != 3 {
		t.Errorf("want all backups:\n%s", stdout)
	}
	if code, _, stderr := clitest.Kit(t, "db", "info", repo+"latest"); code != 0 || !strings.Contains(stderr, "without quorum") {
		t.Errorf("db info: exit code %d, want the only backups that exist, and a warning:\n%s", code, stderr)
	}
}

// An operator must not inspect one backup and restore another.
func TestLatestIsTheSameBackupInEveryCommand(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 2, Elections: true})
	repo, endpoint := t.TempDir()+"/", cluster.Endpoints()[0]
	must := func(args ...string) {
		if code, _, stderr := clitest.Run(t, append([]string{"etcdkit", "--endpoints", endpoint}, args...)...); code != 0 {
			t.Fatalf("%s: exit code %d:\n%s", args, code, stderr)
		}
	}
	must("put", "k", "with quorum")
	must("snapshot", "save", repo)
	must("put", "k", "later")
	endpoint = loseQuorum(t, cluster)
	must("snapshot", "save", repo)
	for _, source := range []string{repo, repo + "latest"} {
		if _, stdout, stderr := clitest.Kit(t, "db", "get", source, "k"); !strings.Contains(stdout, "with quorum") || !strings.Contains(stderr, "skipped the newer backup") {
			t.Errorf("%s:\n%s%s", source, stdout, stderr)
		}
	}
	_, stdout, _ := clitest.Kit(t, "snapshot", "list", repo, "-o", "name")
	id := repository.ShortID(strings.Fields(stdout)[0])
	for typed, meant := range map[string]string{"lastest": repo + "latest", id[:5]: id} {
		for _, command := range []string{"db info", "snapshot verify", "snapshot show", "snapshot restore --dry-run"} {
			if code, _, stderr := clitest.Kit(t, append(strings.Fields(command), repo+typed)...); code == 0 || !strings.Contains(stderr, "did you mean "+meant+"?") {
				t.Errorf("%s %s: exit code %d\n%s", command, typed, code, stderr)
			}
		}
	}
}
