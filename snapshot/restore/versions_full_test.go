//go:build full

package restore_test

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// A restored member starts with the versions that the restore names, and with
// older ones after a migration.
func TestARestoredMemberBootsInTheVersionsThatAreNamed(t *testing.T) {
	for _, wrote := range reference.Servers() {
		from := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: wrote})
		c := etcdtest.Client(t, from.Endpoints()...)
		etcdtest.Fill(t, c, "k/", 100, 10)
		etcdtest.Until(t, "the version of the cluster", func(context.Context) bool {
			b := snapshottest.Take(t, c)
			r := snapshottest.Restore(t, b, snapshottest.Single(filepath.Join(t.TempDir(), "d")))
			return strings.HasPrefix(wrote.Version(), strings.TrimSuffix(r.Report.State.ClusterVersion, ".0"))
		})
		b := snapshottest.Take(t, c)
		for _, boots := range reference.Servers() {
			t.Run(string(wrote)+" in "+string(boots), func(t *testing.T) {
				to := etcdtest.NewServers(t, etcdtest.ServerOptions{Program: boots})
				r := snapshottest.Restore(t, b, snapshottest.MemberOf(to, 0))
				target := strings.Join(strings.Split(boots.Version(), ".")[:2], ".")
				named := slices.Contains(dbfile.BootsIn(r.Report.State), target)
				if !named {
					migrate(t, to.Members[0].DataDir, target)
				}
				to.Start()
				if got := snapshottest.Everything(t, etcdtest.Client(t, to.Endpoints()...)); len(got) != 100 {
					t.Errorf("%d keys, want 100", len(got))
				}
				t.Logf("boots; named: %t", named)
			})
		}
	}
}

func migrate(t *testing.T, dir, target string) {
	t.Helper()
	v, err := dbfile.ParseTarget(target)
	fail(t, err)
	m, err := dbfile.Migrate(t.Context(), dbfile.MigrateOptions{DataDir: dir, Target: v, Bootable: true, Wait: snapshottest.LockWait})
	fail(t, err)
	t.Logf("migrated: %+v", m)
}

// The log of a member that has run contains entries on which an older version
// panics. Migrate therefore refuses it. A restore and then a migration, as the
// error suggests, create a member that starts.
func TestMigratingAMemberThatHasRunGoesThroughARestore(t *testing.T) {
	from := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: reference.Etcd37})
	etcdtest.Fill(t, etcdtest.Client(t, from.Endpoints()...), "k/", 100, 10)
	from.Members[0].Stop()
	v, err := dbfile.ParseTarget("3.6")
	fail(t, err)
	_, err = dbfile.Migrate(t.Context(), dbfile.MigrateOptions{DataDir: from.Members[0].DataDir, Target: v, Bootable: true, Wait: snapshottest.LockWait})
	if err == nil || errors.Is(err, dbfile.ErrLocked) {
		t.Fatalf("migrated a member whose log sets version 3.7: %v", err)
	}
	to := etcdtest.NewServers(t, etcdtest.ServerOptions{Program: reference.Etcd36})
	restoreDir(t, from.Members[0], to, 0)
	migrate(t, to.Members[0].DataDir, "3.6")
	to.Start()
	if got := snapshottest.Everything(t, etcdtest.Client(t, to.Endpoints()...)); len(got) != 100 {
		t.Errorf("%d keys, want 100", len(got))
	}
}
