package everycommand_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
)

// written tells what a cluster holds, and how much was proposed to it by others
// than itself.
func written(t *testing.T, client *clientv3.Client) string {
	t.Helper()
	keys, err := client.Get(t.Context(), "", clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	leases, err := client.Leases(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	users, err := client.UserList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	members, err := client.MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("revision ", keys.Header.Revision, " leases ", leases.Leases, " users ", users.Users, " members ", len(members.Members))
}

// Endpoints of two clusters in one list are refused by every command, before
// anything is sent to either.
func TestNoCommandWritesToOneOfTwoClusters(t *testing.T) {
	t.Parallel()
	one, two := clitest.NewSession(t), clitest.NewSession(t)
	before := [2]string{written(t, one.Client), written(t, two.Client)}
	dir := t.TempDir()
	patient := etcd.WithLateWait(t.Context(), time.Minute) // the next test is about late endpoints
	for i, args := range [][]string{
		{"put", "a", "1"},
		{"get", "a"},
		{"del", "a"},
		{"txn"},
		{"watch", "a"},
		{"compaction", "1"},
		{"lease", "grant", "60"},
		{"lease", "keep-alive", "1"},
		{"lock", "l", "true"},
		{"elect", "e", "me"},
		{"user", "add", "u:p"},
		{"role", "add", "r"},
		{"auth", "enable"},
		{"alarm", "disarm"},
		{"alarm", "recover"},
		{"member", "add", "m9", "--peer-urls", "http://127.0.0.1:1"},
		{"member", "remove", "m1"},
		{"move-leader", "m1"},
		{"downgrade", "enable", "3.5"},
		{"snapshot", "save", filepath.Join(dir, "backup.db")},
		{"snapshot", "save", filepath.Join(dir, "backup.db"), "--cluster"},
		{"make-mirror", one.Endpoint},
		{"check", "perf", "--duration", "1s"},
		{"check", "consistency"},
		{"endpoint", "hashkv", "--cluster"},
		{"defrag"},
		{"defrag-all"},
		{"health"},
	} {
		both := []string{one.Endpoint, two.Endpoint}
		if i%2 == 1 {
			both[0], both[1] = both[1], both[0]
		}
		got := one.RunIn(patient, &clitest.LockedBuffer{}, append(args, "--endpoints", strings.Join(both, ","), "--yes")...)
		if got.Code != 2 || !strings.Contains(got.Err, "the endpoints belong to more than one cluster") {
			t.Errorf("%q: %+v; want 2 and that there are two clusters", args, got)
		}
	}
	// What only shows each endpoint shows it, and says so first.
	got := one.Run("endpoint", "status", "--endpoints", one.Endpoint+","+two.Endpoint)
	if got.Code != 0 || !strings.Contains(got.Err, "warning: the endpoints belong to more than one cluster") {
		t.Errorf("endpoint status: %+v", got)
	}
	if after := [2]string{written(t, one.Client), written(t, two.Client)}; after != before {
		t.Errorf("before %q, after %q", before, after)
	}
}

// The proxy holds each answer of the second cluster for longer than a reading command waits. The write must be refused
// or, if the machine is so busy that even its wait is too short, say what it has not compared.
func TestAWriteNeverOverlooksASlowSecondCluster(t *testing.T) {
	t.Parallel()
	one, two := clitest.NewSession(t), clitest.NewSession(t)
	slow := faultproxy.NewTCP(t, strings.TrimPrefix(two.Endpoint, "http://"))
	put := []string{"put", "a", "1", "--endpoints", one.Endpoint + ",http://" + slow.Addr()}
	warning := "warning: no answer from http://" + slow.Addr() + ", so it was not checked"

	slow.Set(faultproxy.Faults{ToClient: faultproxy.Flow{Delay: 600 * time.Millisecond}})
	etcdtest.Until(t, "a refusal", func(context.Context) bool {
		got := one.Run(put...)
		if got.Code == 0 && !strings.Contains(got.Err, warning) {
			t.Fatalf("a write without a warning: %+v", got)
		}
		return got.Code == 2 && strings.Contains(got.Err, "more than one cluster")
	})

	slow.Set(faultproxy.Faults{Swallow: true})
	if got := one.Run(put...); got.Code != 0 || !strings.Contains(got.Err, warning) {
		t.Errorf("with a silent endpoint: %+v; want a write with a warning", got)
	}
}

// A dry run looks at the local lock as well, which stands in where etcd grants
// no lease, and a lock that was taken in etcd before is still held.
func TestADryRunLooksAtTheLocalLock(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	status, err := s.Client.Status(t.Context(), s.Endpoint)
	if err != nil {
		t.Fatal(err)
	}
	s.Put(maintain.LockKey+"/other", "")
	maintenance := pb.NewMaintenanceClient(s.Client.ActiveConnection())
	if _, err := maintenance.Alarm(t.Context(), &pb.AlarmRequest{
		Action: pb.AlarmRequest_ACTIVATE, MemberID: status.Header.MemberId, Alarm: pb.AlarmType_NOSPACE,
	}); err != nil {
		t.Fatal(err)
	}
	state := t.TempDir()
	s.Environ = []string{"XDG_STATE_HOME=" + state}
	recoverIn := func(want int, text string, args ...string) {
		t.Helper()
		got := s.Run(append([]string{"alarm", "recover", "--no-journal"}, args...)...)
		if got.Code != want || !strings.Contains(got.Err, text) {
			t.Errorf("%q: %+v; want %d and %q", args, got, want, text)
		}
	}
	recoverIn(5, maintain.LockKey, "--dry-run")
	recoverIn(5, maintain.LockKey)
	if _, err := s.Client.Delete(t.Context(), maintain.LockKey+"/other"); err != nil {
		t.Fatal(err)
	}
	recoverIn(0, "", "--dry-run")
	path := filepath.Join(state, "etcdkit", "maintenance.lock")
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a dry run made the lock: %v", err)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	dir, err := dirfd.Open(filepath.Dir(path))
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	lock, err := scratch.OpenOrCreate(dir, filepath.Base(path))
	if err != nil {
		t.Fatal(err)
	}
	recoverIn(5, "on this host: "+path, "--dry-run")
	recoverIn(5, "on this host: "+path)
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	recoverIn(0, "", "--dry-run")
	recoverIn(0, "")
}
