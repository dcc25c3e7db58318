package dbfile_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/test/support/baddisk"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/smalldisk"
)

func TestRewritingNeedsNoHardLinksAndNoModes(t *testing.T) {
	from := stoppedMember(t)
	for name, rewrite := range rewriters(t) {
		dir, path := database(t, from)
		fail(t, os.Chmod(filepath.Dir(path), 0o700))
		before := describe(t, path)
		fail(t, baddisk.Denying(t, func() error { return rewrite(dir) }, unix.SYS_LINKAT, unix.SYS_FCHMOD, unix.SYS_FCHOWN))
		if entries, err := os.ReadDir(filepath.Dir(path)); err != nil || len(entries) != 1 || describe(t, path) == before {
			t.Errorf("%s: %v, %v, want a changed database alone", name, err, entries)
		}
	}
}

func TestWithoutHardLinksRootRewritesNothingInTheFolderOfAnotherUser(t *testing.T) {
	need.Root(t)
	from := stoppedMember(t)
	for name, rewrite := range rewriters(t) {
		dir, path := database(t, from)
		fail(t, os.Chown(filepath.Dir(path), 12345, 12345))
		before := describe(t, path)
		if err := baddisk.Denying(t, func() error { return rewrite(dir) }, unix.SYS_LINKAT); !strings.Contains(hint.Of(err), "as that user") || describe(t, path) != before {
			t.Errorf("%s: got %v, want a refusal and the old file", name, err)
		}
	}
}

func TestADefragmentationWithoutChownFailsOnlyIfItWouldLockOutTheOwner(t *testing.T) {
	need.Root(t)
	from := stoppedMember(t)
	for name, tc := range map[string]struct {
		uid, gid int
		mode     os.FileMode
		want     string
	}{
		"another group":             {0, 12345, 0o640, "0:0 600"},
		"another owner, in a group": {12345, 0, 0o660, "0:0 660"},
		"another owner":             {12345, 0, 0o600, "12345:0 600, refused"},
	} {
		dir, path := database(t, from)
		fail(t, os.Chown(path, tc.uid, tc.gid))
		fail(t, os.Chmod(path, tc.mode))
		err := baddisk.Denying(t, func() error { return rewriters(t)["defrag"](dir) }, unix.SYS_FCHOWN)
		var st syscall.Stat_t
		fail(t, syscall.Stat(path, &st))
		got := fmt.Sprintf("%d:%d %o", st.Uid, st.Gid, st.Mode&0o777)
		if err != nil {
			got += ", refused"
		}
		if got != tc.want {
			t.Errorf("%s: got %s (%v), want %s", name, got, err, tc.want)
		}
	}
}

func TestADefragmentationNeedsRoomOnlyForWhatIsInUse(t *testing.T) {
	disk, c := smalldisk.New(t), etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, c.Endpoints()...)
	for range 8 {
		_, err := client.Put(t.Context(), "k", strings.Repeat("x", 1<<20))
		fail(t, err)
	}
	_, err := client.Compact(t.Context(), 9, clientv3.WithCompactPhysical())
	fail(t, err)
	c.Members[0].Stop()
	fail(t, os.CopyFS(filepath.Join(disk.Dir, "member", "snap"), os.DirFS(filepath.Dir(dbfile.PathIn(c.Members[0].DataDir())))))
	disk.Leave(2 << 20)
	_, err = dbfile.Defragment(t.Context(), disk.Dir, time.Minute, nil)
	fail(t, err)
}
