//go:build unix

package dbfile_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// rewriters change the database of a data directory.
func rewriters(t *testing.T) map[string]func(dataDir string) error {
	target, err := dbfile.ParseTarget("3.6")
	fail(t, err)
	return map[string]func(string) error{
		"defrag": func(dir string) error {
			_, err := dbfile.Defragment(t.Context(), dir, time.Minute, nil)
			return err
		},
		"migrate": func(dir string) error {
			_, err := dbfile.Migrate(t.Context(), dbfile.MigrateOptions{DataDir: dir, Target: target, Wait: time.Minute})
			return err
		},
	}
}

// stoppedMember returns the data directory of a member that has stopped.
func stoppedMember(t *testing.T) string {
	t.Helper()
	c := etcdtest.Start(t, embedded.Options{})
	c.Members[0].Stop()
	return c.Members[0].DataDir()
}

// database copies a data directory, and returns the copy with the path of its database.
func database(t *testing.T, from string) (dir, path string) {
	t.Helper()
	dir = t.TempDir()
	fail(t, os.CopyFS(dir, os.DirFS(from)))
	return dir, filepath.Join(dir, "member", "snap", "db")
}

func describe(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	fail(t, err)
	var st syscall.Stat_t
	fail(t, syscall.Stat(path, &st))
	return fmt.Sprintf("inode %d, mode %o, owner %d, %x", st.Ino, st.Mode, st.Uid, sha256.Sum256(content))
}

// Whoever owns a data directory may lead root to another file by a link. Where only the
// caller can have made the link, it counts.
func TestNoDatabaseBehindAForeignLinkIsRewritten(t *testing.T) {
	need.Root(t)
	from := stoppedMember(t)
	for name, rewrite := range rewriters(t) {
		for _, link := range []string{"member", "member/snap", "member/snap/db"} {
			victim, file := database(t, from)
			hostile, _ := database(t, from)
			fail(t, os.RemoveAll(filepath.Join(hostile, link)))
			fail(t, os.Symlink(filepath.Join(victim, link), filepath.Join(hostile, link)))
			before := describe(t, file)
			foreign := filepath.Dir(filepath.Join(hostile, link))
			fail(t, os.Chown(foreign, 12345, 12345))
			if err := rewrite(hostile); !errors.Is(err, dirfd.ErrLink) {
				t.Errorf("%s, %s is a link: got %v, want ErrLink", name, link, err)
			}
			if after := describe(t, file); after != before {
				t.Errorf("%s, %s is a link: the file behind it was %s and is %s", name, link, before, after)
			}
			fail(t, os.Chown(foreign, 0, 0))
			if err := rewrite(hostile); link != "member/snap/db" && err != nil {
				t.Errorf("%s, %s is a link of one's own: %v", name, link, err)
			}
		}
	}
}

// The owner of the folder puts a link to root's file into the place of the new database as
// soon as it is there. That file must not get the mode of the database.
func TestADefragmentationChangesNoOtherFile(t *testing.T) {
	dir, path := database(t, stoppedMember(t))
	fail(t, os.Chmod(path, 0o666))
	other, link := filepath.Join(t.TempDir(), "other"), filepath.Join(dir, "link")
	fail(t, os.WriteFile(other, nil, 0o600))
	fail(t, os.Symlink(other, link))
	old, err := os.Stat(path)
	fail(t, err)
	swapped := make(chan error, 1)
	go func() {
		for t.Context().Err() == nil {
			if now, err := os.Lstat(path); err == nil && !os.SameFile(now, old) {
				swapped <- os.Rename(link, path)
				return
			}
		}
		swapped <- t.Context().Err()
	}()
	_, err = dbfile.Defragment(t.Context(), dir, time.Minute, nil)
	fail(t, errors.Join(err, <-swapped))
	if info, err := os.Stat(other); err != nil || info.Mode() != 0o600 {
		t.Errorf("%v, the other file has mode %v, want 600", err, info.Mode())
	}
}

func TestRewritingLeavesNothingBehind(t *testing.T) {
	from := stoppedMember(t)
	for name, rewrite := range rewriters(t) {
		dir, path := database(t, from)
		fail(t, rewrite(dir))
		entries, err := os.ReadDir(filepath.Dir(path))
		if err != nil || len(entries) != 1 {
			t.Errorf("%s: %v, %v, want the database alone", name, err, entries)
		}
		fail(t, os.Truncate(path, 8192)) // meta pages alone
		if err := rewrite(dir); err == nil || strings.Contains(err.Error(), "/proc/") {
			t.Errorf("%s of a damaged database: %v", name, err)
		}
	}
}
