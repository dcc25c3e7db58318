package changelog_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// A base and the log after it restore exactly what a Get at each revision returned, with the
// same hash as a snapshot that contains the revision.
func TestABaseAndItsLogRestoreEveryRevision(t *testing.T) {
	t.Parallel()
	c := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	random, seen := rand.New(rand.NewPCG(7, 7)), snapshottest.Ledger{}
	seen.MustWrite(t, c, random, 30)
	base, before := snapshottest.Take(t, c), len(seen)
	seen.MustWrite(t, c, random, 60)
	later := snapshottest.Take(t, c)
	repo := store.NewFolder(t.TempDir())
	db, err := mvccdb.Open(bytes.NewReader(base), int64(len(base)))
	fail(t, err)
	hash, err := db.HashKV(t.Context(), 0, mvccdb.Options{})
	fail(t, err)
	snapshottest.Archive(t, repo, changelog.Origin{ClusterID: cluster, Lineage: "l"}, snapshottest.Changes(t, later, hash.Revision), nil)

	revisions := make([]int64, 0, len(seen))
	for rev := range seen {
		revisions = append(revisions, rev)
	}
	slices.Sort(revisions)
	log := &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
	for i := before - 5; i < len(revisions); i += 6 {
		rev := revisions[i]
		restored := func(name string, b []byte, changes restore.ChangeLog) *restore.Restored {
			opts := snapshottest.Single(filepath.Join(t.TempDir(), name))
			opts.ToRevision = rev
			src := snapshottest.Source(b)
			src.Changes = changes
			r, err := restore.Run(t.Context(), src, opts)
			fail(t, err)
			if got := snapshottest.ContentOf(t, r.DataDir); got != seen[rev] {
				t.Errorf("revision %d, from the %s:\n%s\nwant\n%s", rev, name, got, seen[rev])
			}
			return r
		}
		fromLog, fromLater := restored("log", base, log), restored("later snapshot", later, nil)
		if fromLog.Report.HashKV != fromLater.Report.HashKV || fromLog.Report.HashKV.CompactRevision != rev {
			t.Errorf("revision %d: HashKV %+v, but %+v from a later snapshot", rev, fromLog.Report.HashKV, fromLater.Report.HashKV)
		}
		if fromLog.Rewound.UnknownLeases > 0 {
			t.Errorf("revision %d: %+v, want no unknown lease", rev, fromLog.Rewound)
		}
	}

	opts := snapshottest.Single(filepath.Join(t.TempDir(), "beyond"))
	opts.ToRevision = revisions[len(revisions)-1] + 1
	src := snapshottest.Source(base)
	src.Changes = log
	if _, err := restore.Run(t.Context(), src, opts); !errors.Is(err, changelog.ErrGap) {
		t.Errorf("after the end of the log: %v, want ErrGap", err)
	}
}
