package health_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func TestDisarmRefusesCorruptWhileTheDataDiffers(t *testing.T) {
	t.Parallel()
	p := patientOf(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	p.run(0, "etcdkit put key the-right-value")
	p.run(0, "etcdkit check consistency --command-timeout 1m")
	m, id := p.Members[2], p.status(2).Header.MemberId
	rewrite := func(from, to string) {
		m.Stop()
		file := filepath.Join(m.DataDir, "member", "snap", "db")
		db, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(file, bytes.ReplaceAll(db, []byte(from), []byte(to)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		m.Start()
	}
	rewrite("the-right-value", "the-wrong-value")
	const disarm = "etcdkit alarm disarm --command-timeout 1m"
	p.arm(id, pb.AlarmType_CORRUPT)
	p.run(5, disarm, "data differs", "etcdkit check consistency", "--force")
	p.run(0, "etcdkit alarm list", "CORRUPT")
	p.run(0, disarm+" --force", "disarmed 1 alarm")

	rewrite("the-wrong-value", "the-right-value")
	p.arm(id, pb.AlarmType_CORRUPT)
	p.run(0, disarm, "disarmed 1 alarm")

	// A member that is down would return with its data.
	m.Stop()
	p.arm(id, pb.AlarmType_CORRUPT)
	p.run(5, disarm, "not all members could be compared", "--force")
}

func TestAScriptNeedsYesToReplaceALivingVoter(t *testing.T) {
	t.Parallel()
	p := patientOf(t, etcdtest.ServerOptions{Members: 3})
	replace := "etcdkit member replace m3 --name m3 --deadline 1ms --peer-urls " + p.Members[2].PeerURL
	p.run(0, replace+" --dry-run")
	p.run(5, replace, "requires --yes", "is alive", "!ok remove")
	p.run(0, "etcdkit member list", "m3")
}

func TestDefragAllSeesTheSpaceThatACompactionHasFreed(t *testing.T) {
	t.Parallel()
	defragAfterCompaction(t, reference.Etcd37)
}

func TestLongDefragAllSeesTheFreedSpaceOfOlderServers(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for _, server := range append(reference.OlderServers(), reference.Etcd34) {
		t.Run(string(server), func(t *testing.T) { defragAfterCompaction(t, server) })
	}
}

// defragAfterCompaction writes nothing after the compaction, so etcd keeps reporting the old size in use.
func defragAfterCompaction(t *testing.T, server reference.Program) {
	p := patientOf(t, etcdtest.ServerOptions{Program: server, Flags: []string{"--log-level=info"}})
	if server == reference.Etcd37 {
		etcdtest.AwaitStorageVersion(t, p.client, "3.7.0")
	}
	for range 20 {
		if _, err := p.client.Put(t.Context(), "big", strings.Repeat("x", 1<<20)); err != nil {
			t.Fatal(err)
		}
	}
	etcdtest.Until(t, "a large file", func(context.Context) bool { return p.status(0).DbSizeInUse > 20<<20 })
	p.run(0, "etcdkit compaction 21")
	etcdtest.Until(t, "the end of the compaction", func(context.Context) bool {
		return strings.Contains(p.Members[0].Log(), "finished scheduled compaction")
	})
	p.run(0, "etcdkit defrag-all --dry-run", "nothing to do", "!outdated") // the whole file is below --min-free
	const defrag = "etcdkit defrag-all --min-free 10MiB"
	if server == reference.Etcd37 {
		p.run(0, defrag+" --dry-run", "may be outdated", "!nothing to do")
	}
	p.run(0, defrag, "ok defrag m1", "!outdated")
	if after := p.status(0); after.DbSize > 5<<20 || after.Header.Revision > 23 { // the lock takes two revisions
		t.Errorf("the file has %d bytes, at revision %d", after.DbSize, after.Header.Revision)
	}
}
