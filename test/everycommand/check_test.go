package everycommand_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// etcd-io/etcd#9326: each run of upstream's check makes the database of a
// live cluster larger, for good.
func TestCheckLeavesNothingBehindOnRequest(t *testing.T) {
	t.Parallel()
	c := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3}) // embedded servers would show each other's defragmentations
	endpoints := "--endpoints=" + strings.Join(c.Endpoints(), ",")
	_, stdout, stderr := clitest.Run(t, "etcdkit", "check", "perf", "--duration=2s", "--auto-compact", "--auto-defrag", "-w", "json", endpoints)
	var result struct {
		WritesPerSecond float64 `json:"writesPerSecond"`
		Cleanup         struct {
			Before int64  `json:"dbSizeBytesBefore"`
			After  int64  `json:"dbSizeBytesAfter"`
			Error  string `json:"cleanupError"`
		} `json:"cleanup"`
	}
	if err := json.Unmarshal([]byte(stdout), &result); err != nil {
		t.Fatalf("%v in %q; standard error:\n%s", err, stdout, stderr)
	}
	if result.WritesPerSecond <= 0 || result.Cleanup.Error != "" || result.Cleanup.After > result.Cleanup.Before {
		t.Errorf("got %+v; standard error:\n%s", result, stderr)
	}
	if _, left, _ := clitest.Run(t, "etcdkit", "get", "", "--prefix", "--keys-only", endpoints); left != "" {
		t.Errorf("keys are left: %q", left)
	}
}

func TestChecksKeepTheHistoryAndStayWithinTheQuota(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: []string{"--quota-backend-bytes=16777216"}}).Endpoints()[0]
	s := &clitest.Session{T: t, Endpoint: endpoint, Client: etcdtest.Client(t, endpoint)}
	s.Put("key", "old")
	s.Put("key", "new")
	for _, line := range []string{"check datascale", "check perf --duration 1h"} {
		if got := s.Run(strings.Fields(line)...); got.Code != 5 || !strings.Contains(got.Err, "quota") {
			t.Fatalf("%s: %+v", line, got)
		}
	}
	if now, err := s.Client.Get(t.Context(), "key"); err != nil || now.Header.Revision != 3 {
		t.Fatalf("a refused check has written: %v, %v", now, err)
	}
	if got := s.Run("check", "perf", "--duration", "1s"); (got.Code != 0 && got.Code != 3) || strings.Contains(got.Err, "defragmenting") {
		t.Errorf("%+v", got)
	}
	s.Want(0, "key\nold\n", "get", "key", "--rev", "2")
}

// A member that was not compared is no agreement, though the others agree.
func TestHashKVOfAClusterMissesTheDead(t *testing.T) {
	t.Parallel()
	c := etcdtest.Start(t, embedded.Options{Members: 3, Configure: etcdtest.Elections})
	c.Members[2].Stop()
	code, stdout, stderr := clitest.Kit(t, "endpoint", "hashkv", "--cluster", "--endpoints="+c.Members[0].Endpoint())
	if code != 4 || !strings.Contains(stdout, "connection refused") || !strings.Contains(stderr, "2 members agree at revision") {
		t.Errorf("exit code %d, want 4;\n%s%s", code, stdout, stderr)
	}
}
