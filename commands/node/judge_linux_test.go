package node_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

func TestARestoreFromADirectoryThatLacksKeys(t *testing.T) {
	if !isolated(t) {
		return
	}
	const own, dir = "node restore /var/lib/etcd --yes", "/var/lib/etcd"
	m := newCluster(t, 1, false)[0]
	m.want(0, "put lost vanishing-value")
	var put struct{ Header struct{ Revision int64 } }
	must(t, json.Unmarshal([]byte(m.want(0, "put later v -o json")), &put))
	m.want(0, fmt.Sprint("compaction --physical --yes ", put.Header.Revision))
	m.want(0, stop)
	snapshottest.LoseRecord(t, m.root+dir, "vanishing-value")
	wantUntouched := func() {
		t.Helper()
		if left := m.glob(dir + "/*"); len(left) != 1 {
			t.Fatalf("the data directory contains %v, want only its member", left)
		}
	}
	m.refuses(own, "is damaged", "etcdkit snapshot rescue "+dir, "--force")
	wantUntouched()

	// etcd starts with such a database. The directory can then be judged only after the stop.
	m.want(0, start)
	m.want(5, own, "only after the stop", "is damaged", "etcdkit snapshot rescue "+dir)
	wantUntouched()

	code, _, out := m.run(own + " --force")
	if warnings := strings.Count(out, "--force accepts"); code != 0 || warnings != 1 {
		t.Fatalf("with --force: exit code %d and %d warnings, want 0 and 1", code, warnings)
	}
	wantVoters(t, "first", m)
}
