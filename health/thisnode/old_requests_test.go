package thisnode

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// skipsOldRequest is what etcd logs where 3.7.0 to 3.7.3 panic.
const skipsOldRequest = "dropping legacy v2 WAL request"

func restartAs(m *etcdtest.Server, program reference.Program) {
	m.Stop()
	m.Use(program)
	m.Start()
}

// upgradedTo36 returns a member whose WAL has the requests of 3.5, and its ID.
func upgradedTo36(t *testing.T) (m *etcdtest.Server, id uint64) {
	t.Helper()
	m = etcdtest.StartServers(t, etcdtest.ServerOptions{Program: reference.Etcd35, Flags: []string{"--log-level=info"}}).Members[0]
	restartAs(m, reference.Etcd36)
	return m, etcdtest.AwaitStorageVersion(t, etcdtest.Client(t, m.Endpoint), "3.6.0").Header.GetMemberId()
}

func TestLongTheNewestReleaseSkipsTheRequestsOf35(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	m, id := upgradedTo36(t)
	n := distro.Node{DataDir: m.DataDir}
	found, err := JudgeWAL(t.Context(), n, id)
	if len(found) != 1 || found[0].Severity != problem.Info || !strings.HasPrefix(found[0].Advice.String(), "upgrade to 3.7.4 or newer") {
		t.Fatalf("got %v, %v", found, err)
	}
	if _, err := JudgeWAL(t.Context(), n, id+1); err == nil {
		t.Error("the WAL of another member counts")
	}
	restartAs(m, reference.Etcd37)
	if !strings.Contains(m.Log(), skipsOldRequest) {
		t.Error("etcd has not met the requests that the check reports")
	}
}

func TestLongARaftSnapshotHidesTheRequestsOf35(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	m, id := upgradedTo36(t)
	n := distro.Node{DataDir: m.DataDir}
	if found, err := JudgeWAL(t.Context(), n, id); len(found) != 1 || !strings.Contains(found[0].Advice.String(), "snapshot-count") {
		t.Fatalf("got %v, %v", found, err)
	}
	m.AddFlags("--snapshot-count=1")
	restartAs(m, reference.Etcd36)
	etcdtest.Until(t, "the check to pass", func(ctx context.Context) bool {
		found, err := JudgeWAL(ctx, n, id)
		return found == nil && err == nil
	})
	restartAs(m, reference.Etcd37)
	if strings.Contains(m.Log(), skipsOldRequest) {
		t.Error("etcd has met a request on which an older 3.7 crashes")
	}
}

func TestLongAWriteOfTheV2APIIsAnObstacle(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	m := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: reference.Etcd35, Flags: []string{"--enable-v2"}}).Members[0]
	put, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, m.Endpoint+"/v2/keys/old?value=v", http.NoBody) // the URL is valid
	answer, err := http.DefaultClient.Do(put)
	if err != nil {
		t.Fatal(err)
	}
	_ = answer.Body.Close()
	m.Stop()
	log, err := wal.Read(t.Context(), m.DataDir+"/member/wal")
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	if found, err := JudgeWAL(t.Context(), distro.Node{DataDir: m.DataDir}, log.MemberID); len(found) != 1 || found[0].Severity != problem.Critical {
		t.Errorf("got %v, %v", found, err)
	}
}
