package archiver_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// Each version of etcd is archived. A member that was restored from a base and the log starts in the version that wrote
// them and in all later ones, and has the hash of the live cluster.
func TestLongEveryVersionIsArchived(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for _, program := range archivedVersions() {
		t.Run(string(program), func(t *testing.T) {
			t.Parallel()
			r := newRigOf(t, etcdtest.ServerOptions{Program: program})
			during := r.holdUpload(".json")
			start(t, r.Options)
			during(func() { r.write(3) })
			first := r.awaitLog()
			r.write(40)
			r.compact()
			r.awaitArchived(r.write(40))
			r.checkSome(first, 4)
			if r.reported("gap") || r.reported("must be read again") {
				t.Errorf("a gap was reported, or the watch did not outlive the base: %q", r.events)
			}
			for revision, hash := range r.hashes {
				if r.restore(revision) != r.ledger[revision] {
					t.Errorf("revision %d differs", revision)
				}
				r.boot(program, revision, hash)
			}
		})
	}
}

// boot starts a restored member in all later versions; one that skips a version is migrated first. The version that wrote the base must return the hash.
func (r *rig) boot(wrote reference.Program, revision int64, hash uint32) {
	r.t.Helper()
	started := 0
	for _, program := range reference.Servers() {
		if program.Version() < wrote.Version() {
			continue
		}
		to := etcdtest.NewServers(r.t, etcdtest.ServerOptions{Program: program})
		restored := r.restoreAs(revision, snapshottest.MemberOf(to, 0))
		if !slices.ContainsFunc(dbfile.BootsIn(restored.Report.State), func(minor string) bool { return strings.HasPrefix(program.Version(), minor+".") }) {
			target, err := dbfile.ParseTarget(program.Version()[:len("3.7")])
			fail(r.t, err)
			_, err = dbfile.Migrate(r.t.Context(), dbfile.MigrateOptions{DataDir: restored.DataDir, Target: target, Bootable: true, Wait: snapshottest.LockWait})
			fail(r.t, err)
		}
		to.Start()
		started++
		got, err := etcdtest.Client(r.t, to.Endpoints()...).HashKV(r.t.Context(), to.Endpoints()[0], 0)
		fail(r.t, err)
		if got.Header.GetRevision() != revision || got.CompactRevision != revision || (program == wrote && got.Hash != hash) {
			r.t.Errorf("%s, restored to %s: %v; want hash %d of revision %d", wrote, program, got, hash, revision)
		}
		to.Members[0].Stop()
	}
	if started == 0 {
		r.t.Errorf("%s, revision %d: no version starts", wrote, revision)
	}
}
