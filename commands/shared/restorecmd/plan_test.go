package restorecmd

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/restoreplan"
)

// etcd boots without the restored log where the command that starts it does not
// name its folder.
func TestThePlanNamesTheWALDirectory(t *testing.T) {
	opts := restore.Options{DataDir: "m1.etcd", WALDir: "/wal/m1.etcd", Name: "m1", InitialCluster: "m1=http://a:1,m2=http://b:1"}
	o := restoreOptions{walDir: opts.WALDir, from: &Flags{SourceWALDir: "/old/wal"}}
	m := restore.Member{Name: "m2", PeerURLs: []string{"http://b:1"}}
	if got := restoreplan.StartOf(m, opts, nil).Line(); !strings.Contains(got, " --wal-dir /wal/m2.etcd ") {
		t.Errorf("start: %s", got)
	}
	got := strings.Join(restoreLine(o, opts, restore.Facts{Token: "t"}, m, "/old/data", nil), " ")
	if !strings.Contains(got, " --wal-dir /wal/m2.etcd") || !strings.Contains(got, " --source-wal-dir /old/wal") {
		t.Errorf("restore: %s", got)
	}
	opts.WALDir = ""
	if got := restoreplan.StartOf(m, opts, nil).Line(); strings.Contains(got, "--wal-dir") {
		t.Errorf("start: %s", got)
	}
}

func TestRestoringForAnotherUserIsWarnedAbout(t *testing.T) {
	r := &restore.Restored{DataDir: "/d", WALDir: "/w", Owner: &owner.IDs{}, Before: &owner.IDs{UID: 123456, GID: 123456}}
	if got := ownerWarning(r); !strings.Contains(got, "chown -R 123456:123456 /d /w") {
		t.Errorf("%q, want how to give the files away", got)
	}
	r.Before = &owner.IDs{GID: 7}
	if got := ownerWarning(r); got != "" {
		t.Errorf("%q, want nothing for the same user", got)
	}
}
