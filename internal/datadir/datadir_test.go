package datadir_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/internal/datadir"
)

func folderWith(t *testing.T, names ...string) string {
	t.Helper()
	root, files := t.TempDir(), fstest.MapFS{}
	for _, name := range names {
		files[name] = &fstest.MapFile{}
	}
	if err := os.CopyFS(root, files); err != nil {
		t.Fatal(err)
	}
	return root
}

func TestFind(t *testing.T) {
	t.Parallel()
	root := folderWith(t, "d/member/snap/db", "d/member.old-1/snap/db", "only-wal/member/wal/0.wal", "other/snap", "other/member/x")
	for _, c := range []struct {
		path, member string
		err          error
	}{
		{"d", "d/member", nil},
		{"d/member/", "d/member", nil},
		{"d/member.old-1", "d/member.old-1", nil},
		{"only-wal", "only-wal/member", nil},
		{"other", "other/member", datadir.ErrNotFound},
		{"other/snap", "other/snap/member", datadir.ErrNotFound},
		{"missing", "missing/member", fs.ErrNotExist},
	} {
		d, err := datadir.Find(root + "/" + c.path)
		if d.Member != filepath.Join(root, c.member) || !errors.Is(err, c.err) {
			t.Errorf("%s: got %s, %v; want %s, %v", c.path, d.Member, err, c.member, c.err)
		}
	}
}

func TestReceivedDatabasesAreToldFromRaftSnapshots(t *testing.T) {
	t.Parallel()
	d := datadir.At(folderWith(t, "member/snap/db", "member/snap/2.snap.db", "member/snap/1-2.snap"))
	if got, err := d.Received(); err != nil || !slices.Equal(got, []string{filepath.Join(d.Snap(), "2.snap.db")}) {
		t.Errorf("received: %v, %v", got, err)
	}
	if got, err := d.RaftSnapshots(); err != nil || !slices.Equal(got, []string{filepath.Join(d.Snap(), "1-2.snap")}) {
		t.Errorf("raft snapshots: %v, %v", got, err)
	}
}
