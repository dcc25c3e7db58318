//go:build unix

package restore_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// Environment variables of TestVictim.
const (
	envPoint  = "ETCDKIT_TEST_POINT" // "N MESSAGE": the process ends when it logs MESSAGE for the Nth time
	envTarget = "ETCDKIT_TEST_TARGET"
	envWAL    = "ETCDKIT_TEST_WAL"
)

// TestVictim is not a test. killedRestore runs it in a separate process, which
// restores a snapshot and kills itself with SIGKILL before it ends.
func TestVictim(t *testing.T) {
	at := os.Getenv(envPoint)
	if at == "" {
		return
	}
	var left int
	_, err := fmt.Sscan(at, &left)
	fail(t, err)
	_, message, _ := strings.Cut(at, " ")
	die := zap.Hooks(func(e zapcore.Entry) error {
		if e.Message == message {
			left--
		}
		if left == 0 {
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
			time.Sleep(time.Minute) // the signal is on its way
		}
		return nil
	})
	opts := snapshottest.Single(os.Getenv(envTarget))
	opts.Bump.Auto = true
	opts.WALDir, opts.Log = os.Getenv(envWAL), zap.Must(zap.NewDevelopment(die))
	_, err = restore.Run(t.Context(), restore.Source{Name: "backup.db", Reader: bytes.NewReader(snapshottest.Kubernetes())}, opts)
	t.Fatal("still alive:", err)
}

// After a restore is killed, there is either a complete member or none, and the
// next run succeeds.
func TestARestoreThatIsKilledLeavesAllOrNothing(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		point    string
		wal      bool // outside of the data directory
		complete bool
		refused  bool // the next run needs --move-aside
	}{
		"while it builds":                           {point: "1 added member"},
		"while it builds, with a log outside":       {point: "1 added member", wal: true},
		"between the log and the member":            {point: "1 moved into place", wal: true, refused: true},
		"after the member is in place":              {point: "1 moved into place", complete: true, refused: true},
		"after both are in place":                   {point: "2 moved into place", wal: true, complete: true, refused: true},
		"before the temporary directory is removed": {point: "1 restored snapshot", complete: true, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			opts := snapshottest.Single(filepath.Join(t.TempDir(), "d"))
			if tc.wal {
				opts.WALDir = filepath.Join(t.TempDir(), "wal")
			}
			killedRestore(t, tc.point, opts)
			if _, err := os.Stat(filepath.Join(opts.DataDir, "member")); (err == nil) != tc.complete {
				t.Errorf("stat of the member: %v, want a complete member: %v", err, tc.complete)
			}
			_, err := restore.Run(t.Context(), snapshottest.Source(snapshottest.Kubernetes()), opts)
			if (err != nil) != tc.refused {
				t.Fatalf("the next run: %v, want it refused: %v", err, tc.refused)
			}
			if tc.refused {
				opts.MoveAside = true
				snapshottest.Restore(t, snapshottest.Kubernetes(), opts)
			}
			entries, err := os.ReadDir(opts.DataDir)
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range entries {
				if e.Name() != "member" && !strings.HasPrefix(e.Name(), "member.old-") {
					t.Errorf("left in the target: %s", e.Name())
				}
			}
		})
	}
}

// killedRestore runs a restore that is killed at point, which has the form of
// envPoint.
func killedRestore(t *testing.T, point string, opts restore.Options) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestVictim$")
	cmd.Env = append(os.Environ(), envPoint+"="+point, envTarget+"="+opts.DataDir, envWAL+"="+opts.WALDir)
	out, err := cmd.CombinedOutput()
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); err == nil || !ok || status.Signal() != syscall.SIGKILL {
		t.Fatalf("%v, want it killed\n%s", err, out)
	}
}

// If a member is in place after a kill, etcd can serve it.
func TestAMemberInPlaceIsCompleteAfterAKill(t *testing.T) {
	t.Parallel()
	servers := etcdtest.NewServers(t, etcdtest.ServerOptions{})
	opts := snapshottest.MemberOf(servers, 0)
	killedRestore(t, "1 moved into place", opts)
	servers.Start()
	resp, err := etcdtest.Client(t, servers.Endpoints()...).Get(t.Context(), "/registry/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil || resp.Count == 0 || resp.Header.Revision <= restore.UsualBump {
		t.Errorf("%v, %v; want the keys, at a bumped revision", resp, err)
	}
}
