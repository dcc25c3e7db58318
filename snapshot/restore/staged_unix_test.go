//go:build unix

package restore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/etcdkit/etcdkit/internal/files/owner"
)

// stagedIn returns the options of a restore to the folder "data" of a new root, which contains files.
func stagedIn(t *testing.T, wal, files string) (root string, opts Options) {
	t.Helper()
	root = t.TempDir()
	writeFiles(t, root, files)
	opts = Options{DataDir: filepath.Join(root, "data"), Log: zap.NewNop(), Now: func() time.Time { return time.Time{} }}
	if wal != "" {
		opts.WALDir = filepath.Join(root, wal)
	}
	return root, opts
}

func writeFiles(t *testing.T, root, files string) {
	t.Helper()
	for name := range strings.FieldsSeq(files) {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// filesIn returns the paths of all files below root.
func filesIn(t *testing.T, root string) string {
	t.Helper()
	var files []string
	if err := fs.WalkDir(os.DirFS(root), ".", func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files = append(files, path)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return strings.Join(files, " ")
}

// stageMember builds a member of empty files.
func stageMember(t *testing.T, opts Options) *stagedDir {
	t.Helper()
	d, err := openStagedDir(t.Context(), opts, 0)
	if err != nil {
		t.Fatal(err)
	}
	writeFiles(t, d.snapDir(), "db")
	writeFiles(t, d.stagedWAL(), "new.wal")
	return d
}

// A target is refused before the snapshot is read, and its files stay as they are.
func TestWhichTargetsAreRefused(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		wal, files string
		moveAside  bool
		size       int64
		want       string
	}{
		"a member":                    {files: "data/member/snap/db", want: "contains a member"},
		"a member to move aside":      {files: "data/member/wal/0.tmp", moveAside: true},
		"a member that was moved":     {files: "data/member.old-1/snap/db"},
		"a file":                      {files: "data", want: "cannot be read"},
		"a log beside the member":     {wal: "data/wal", files: "data/wal/0.wal", want: `contains "wal"`},
		"such a log to move aside":    {wal: "data/wal", files: "data/wal/0.wal", moveAside: true},
		"such a log that was moved":   {wal: "data/wal", files: "data/wal.old-1/0.wal"},
		"another moved log":           {files: "data/wal.old-1/0.wal", want: "not empty"},
		"a log elsewhere":             {wal: "wal", files: "wal/0.wal", want: "wal exists"},
		"other files in its place":    {wal: "wal", files: "data/member/snap/db wal/notes", moveAside: true, want: "no write-ahead log"},
		"a log below a file":          {wal: "file/wal", files: "file", want: "create the parent"},
		"no space, and a log outside": {wal: "wal", size: 1 << 60, want: fmt.Sprint(int64(1)<<40, " MiB are needed")},
	} {
		root, opts := stagedIn(t, tc.wal, tc.files)
		opts.MoveAside = tc.moveAside
		d, err := openStagedDir(t.Context(), opts, tc.size)
		if err == nil {
			err = d.close()
		}
		if files := filesIn(t, root); !strings.Contains(fmt.Sprint(err), cmp.Or(tc.want, "<nil>")) || files != tc.files {
			t.Errorf("%s: got %v and %q, want %q and the same files", name, err, files, tc.want)
		}
	}
}

func TestARunningMemberIsNotMovedAside(t *testing.T) {
	t.Parallel()
	root, opts := stagedIn(t, "", "data/member/snap/db")
	db, err := bolt.Open(filepath.Join(root, "data/member/snap/db"), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	opts.MoveAside = true
	if _, err := openStagedDir(t.Context(), opts, 0); !errors.Is(err, ErrInUse) {
		t.Errorf("got %v, want ErrInUse", err)
	}
}

// The log is moved into place first. If the member cannot follow, the old log gets its name back.
func TestAFailedMoveIsUndone(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		before, during string
		moveAside      bool
		want           error
	}{
		"a member appears":      {"", "data/member/old", false, ErrNotEmpty},
		"the new name is taken": {"wal/old.wal", "data/member/old data/member.old-00010101T000000Z/older", true, fs.ErrExist},
	} {
		root, opts := stagedIn(t, "wal", tc.before)
		opts.MoveAside = tc.moveAside
		d := stageMember(t, opts)
		core, _ := observer.New(zapcore.DebugLevel)
		opts.Log = zap.New(core, zap.Hooks(func(zapcore.Entry) error { // after the first move
			writeFiles(t, root, tc.during)
			return nil
		}))
		err := errors.Join(d.commit(opts), d.close())
		if got, want := filesIn(t, root), strings.TrimSpace(tc.during+" "+tc.before); !errors.Is(err, tc.want) || got != want {
			t.Errorf("%s: got %v and %q, want %v and %q", name, err, got, tc.want, want)
		}
	}
}

// A directory that existed may be a mount point, so it stays even if it is empty.
func TestAMemberWithoutItsLogIsNotMovedIntoPlace(t *testing.T) {
	t.Parallel()
	_, opts := stagedIn(t, "", "")
	opts.DataDir = t.TempDir()
	d := stageMember(t, opts)
	if err := os.RemoveAll(d.stagedWAL()); err != nil {
		t.Fatal(err)
	}
	err := errors.Join(d.commit(opts), d.close())
	if files := filesIn(t, opts.DataDir); !errors.Is(err, fs.ErrNotExist) || files != "" {
		t.Errorf("got %v and %q, want an error and an empty directory", err, files)
	}
}

// Only what the restore has created gets the owner. Only root may choose another user.
func TestWhichFilesGetTheOwner(t *testing.T) {
	t.Parallel()
	for _, files := range []string{"", "data/lost+found/file"} {
		root, opts := stagedIn(t, "wal", files)
		opts.Owner = &owner.IDs{UID: os.Getuid() + 1, GID: os.Getgid()}
		d := stageMember(t, opts)
		err := errors.Join(d.commit(opts), d.close())
		if os.Getuid() != 0 {
			if got := filesIn(t, root); !errors.Is(err, fs.ErrPermission) || got != files {
				t.Errorf("got %v and %q, want a refusal and %q", err, got, files)
			}
			continue
		}
		for path, want := range map[string]bool{"data": files == "", "data/member/snap/db": true, "wal/new.wal": true, ".": false} {
			if got := owner.Of(filepath.Join(root, path)); err != nil || got == nil || (*got == *opts.Owner) != want {
				t.Errorf("beside %q: %s belongs to %v, %v; want the new owner: %t", files, path, got, err, want)
			}
		}
	}
}

func TestSystemErrorsNameTheTargetOnce(t *testing.T) {
	t.Parallel()
	_, opts := stagedIn(t, "", "")
	d := stageMember(t, opts)
	defer func() { _ = d.close() }()
	for err, want := range map[error]string{
		syscall.ENOSPC: "restore to " + opts.DataDir,
		ErrNoTrailer:   ErrNoTrailer.Error(),
		&fs.PathError{Op: "write", Path: d.database(), Err: syscall.ENOSPC}: "write " + opts.DataDir,
	} {
		if got := d.named(err); !strings.HasPrefix(got.Error(), want) {
			t.Errorf("got %q, want it to begin with %q", got, want)
		}
	}
}

// After a power failure, no member may exist without its log.
func TestTheLogIsInPlaceBeforeTheMember(t *testing.T) {
	t.Parallel()
	root, opts := stagedIn(t, "wal", "")
	var states []string
	core, _ := observer.New(zap.DebugLevel)
	opts.Log = zap.New(core, zap.Hooks(func(zapcore.Entry) error {
		states = append(states, fmt.Sprint(fileutil.Exist(opts.WALDir), fileutil.Exist(filepath.Join(root, "data/member"))))
		return nil
	}))
	d := stageMember(t, opts)
	if err := errors.Join(d.commit(opts), d.close()); err != nil || strings.Join(states, ", ") != "true false, true true" {
		t.Errorf("log and member exist: %q, %v; want the log first", states, err)
	}
}

func TestAFileWithTheNameOfAStageIsReported(t *testing.T) {
	t.Parallel()
	const file = "data/" + stagePrefix + "0badcafe"
	root, opts := stagedIn(t, "", file)
	d := stageMember(t, opts)
	if err := d.close(); err != nil || len(d.left) != 1 || filesIn(t, root) != file {
		t.Errorf("reported %v, %v; want the file reported and kept", d.left, err)
	}
}
