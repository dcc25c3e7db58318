//go:build unix

package dbfile_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// If root defragments a database, it keeps its owner, so etcd can still open it.
func TestDefragmentingKeepsOwnerAndMode(t *testing.T) {
	t.Parallel()
	need.Root(t)
	content := snapshottest.Kubernetes()
	path := filepath.Join(t.TempDir(), "member", "snap", "db")
	fail(t, os.MkdirAll(filepath.Dir(path), 0o700))
	fail(t, os.WriteFile(path, content[:len(content)-32], 0o640))
	fail(t, os.Chmod(path, 0o640))
	fail(t, os.Chown(path, 12345, 23456))
	_, err := dbfile.Defragment(t.Context(), filepath.Dir(filepath.Dir(filepath.Dir(path))), time.Minute, nil)
	fail(t, err)
	var st syscall.Stat_t
	fail(t, syscall.Stat(path, &st))
	if st.Uid != 12345 || st.Gid != 23456 || st.Mode&0o777 != 0o640 {
		t.Errorf("owner %d:%d, mode %o; want 12345:23456 and 640", st.Uid, st.Gid, st.Mode&0o777)
	}
}
