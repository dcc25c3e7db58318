package restore_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

func TestAnEmptyTargetOfEveryKindIsAccepted(t *testing.T) {
	t.Parallel()
	b := snapshottest.Kubernetes()
	for name, prepare := range map[string]func(dir string) error{
		"that does not exist":                             func(string) error { return nil },
		"that is an empty directory (etcd-io/etcd#11618)": func(dir string) error { return os.Mkdir(dir, 0o755) },
		"that is a fresh mount point":                     func(dir string) error { return os.MkdirAll(filepath.Join(dir, "lost+found"), 0o700) },
		"with a directory of an interrupted restore": func(dir string) error {
			stage := filepath.Join(dir, ".etcdkit-restore-0badcafe")
			return errors.Join(os.MkdirAll(stage, 0o700), os.WriteFile(filepath.Join(stage, "in-use"), nil, 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			if err := prepare(dir); err != nil {
				t.Fatal(err)
			}
			snapshottest.Restore(t, b, snapshottest.Single(dir))
			if stages, _ := filepath.Glob(filepath.Join(dir, ".etcdkit-restore-*")); len(stages) != 0 {
				t.Errorf("left behind: %v", stages)
			}
			info, err := os.Stat(filepath.Join(dir, "member", "snap", "db"))
			if err != nil || info.Mode().Perm() != 0o600 {
				t.Errorf("database: %v, %v; want mode 0600", info, err)
			}
		})
	}
}

// etcd-io/etcd#11618: a directory that is not empty must stay as it is.
func TestATargetThatIsNotEmptyIsRefused(t *testing.T) {
	t.Parallel()
	for name, file := range map[string]string{"a member": "member/snap/db", "another file": "notes.txt"} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, filepath.FromSlash(file))
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte("x"), 0o600)); err != nil {
				t.Fatal(err)
			}
			_, err := restore.Run(t.Context(), snapshottest.Source(snapshottest.Kubernetes()), snapshottest.Single(dir))
			if !errors.Is(err, restore.ErrNotEmpty) {
				t.Errorf("restore: %v, want a refusal", err)
			}
			if b, _ := os.ReadFile(path); string(b) != "x" {
				t.Error("the file changed")
			}
		})
	}
}

// The WAL directory can be anywhere, and its path can have any form.
func TestTheWALDirectoryCanBeAnywhere(t *testing.T) {
	t.Parallel()
	b := snapshottest.Kubernetes()
	for name, tc := range map[string]struct {
		wal     string // DIR is the data directory
		refused bool
	}{
		"in the member directory":                         {wal: "DIR/member/wal"},
		"in the member directory, by another path":        {wal: "DIR/../data/./member/wal"},
		"in the member directory, with another name":      {wal: "DIR/member/logs/wal"},
		"beside the member directory":                     {wal: "DIR/wal"},
		"outside of the data directory":                   {wal: "DIR/../wal"},
		"in place of the member directory":                {wal: "DIR/member", refused: true},
		"in place of the database directory":              {wal: "DIR/member/snap", refused: true},
		"in place of the data directory":                  {wal: "DIR", refused: true},
		"in place of the data directory, by another path": {wal: "DIR/member/..", refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			opts := snapshottest.Single(dir)
			opts.WALDir = strings.Replace(tc.wal, "DIR", dir, 1)
			if tc.refused {
				_, err := restore.Run(t.Context(), snapshottest.Source(b), opts)
				if _, left := os.Stat(dir); err == nil || !errors.Is(left, os.ErrNotExist) {
					t.Errorf("restore: %v, stat of the target %v; want a refusal and nothing left", err, left)
				}
				return
			}
			snapshottest.Restore(t, b, opts)
			opts.MoveAside = true
			r := snapshottest.Restore(t, b, opts)
			if logs, err := filepath.Glob(filepath.Join(opts.WALDir, "*.wal")); err != nil || len(logs) != 1 || len(r.MovedTo) == 0 {
				t.Errorf("logs %v, %v, moved %v; want one log, and the one before moved aside", logs, err, r.MovedTo)
			}
			if stages, _ := filepath.Glob(filepath.Join(dir, ".etcdkit-restore-*")); len(stages) != 0 {
				t.Errorf("left behind: %v", stages)
			}
			if _, err := os.Stat(filepath.Join(dir, "member", "snap", "db")); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestAMemberCanBeMovedAside(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := snapshottest.Restore(t, snapshottest.Kubernetes(), snapshottest.Single(dir))
	opts := snapshottest.Single(dir)
	opts.MoveAside, opts.Token = true, "another"
	second := snapshottest.Restore(t, snapshottest.Kubernetes(), opts)
	if len(second.MovedTo) != 1 || first.ClusterID == second.ClusterID {
		t.Fatalf("moved %v, cluster %x after %x", second.MovedTo, second.ClusterID, first.ClusterID)
	}
	if _, err := os.Stat(filepath.Join(second.MovedTo[0], "snap", "db")); err != nil {
		t.Errorf("the old member: %v", err)
	}
}

func TestASeparateWALDirectory(t *testing.T) {
	t.Parallel()
	dir, wal := filepath.Join(t.TempDir(), "d"), filepath.Join(t.TempDir(), "wal")
	opts := snapshottest.Single(dir)
	opts.WALDir = wal
	// An interrupted restore has left folders in both places.
	stage := filepath.Join(dir, ".etcdkit-restore-0badcafe")
	log := filepath.Join(filepath.Dir(wal), filepath.Base(stage))
	if err := errors.Join(os.MkdirAll(stage, 0o700), os.MkdirAll(filepath.Join(log, "wal"), 0o700),
		os.WriteFile(filepath.Join(stage, "in-use"), nil, 0o600), os.WriteFile(filepath.Join(log, "in-use"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	snapshottest.Restore(t, snapshottest.Kubernetes(), opts)
	if segments, _ := filepath.Glob(filepath.Join(wal, "*.wal")); len(segments) != 1 {
		t.Errorf("segments %v, want one", segments)
	}
	if _, err := os.Stat(log); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("stat of the log of an interrupted restore: %v, want it removed", err)
	}
	opts.DataDir = filepath.Join(t.TempDir(), "other")
	if _, err := restore.Run(t.Context(), snapshottest.Source(snapshottest.Kubernetes()), opts); !errors.Is(err, restore.ErrNotEmpty) {
		t.Errorf("a second restore to that place: %v, want a refusal", err)
	}
}

// --move-aside moves only write-ahead logs that no etcd writes to.
func TestALogInUseIsNotMovedAside(t *testing.T) {
	t.Parallel()
	s := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	opts := snapshottest.Single(filepath.Join(t.TempDir(), "d"))
	opts.MoveAside, opts.WALDir = true, filepath.Join(s.Members[0].DataDir, "member", "wal")
	if _, err := restore.Run(t.Context(), snapshottest.Source(snapshottest.Kubernetes()), opts); !errors.Is(err, restore.ErrInUse) {
		t.Errorf("got %v, want ErrInUse", err)
	}
	unasked := opts
	unasked.MoveAside = false
	for _, opts := range []restore.Options{unasked, snapshottest.Single(s.Members[0].DataDir)} {
		if _, err := restore.Run(t.Context(), snapshottest.Source(snapshottest.Kubernetes()), opts); !errors.Is(err, restore.ErrInUse) {
			t.Errorf("without --move-aside: got %v, want ErrInUse", err)
		}
	}
	opts.WALDir = t.TempDir()
	fail(t, os.WriteFile(filepath.Join(opts.WALDir, "thesis.txt"), nil, 0o600))
	if _, err := restore.Run(t.Context(), snapshottest.Source(snapshottest.Kubernetes()), opts); !errors.Is(err, restore.ErrNotEmpty) {
		t.Errorf("got %v, want ErrNotEmpty", err)
	}
	s.Members[0].Stop()
	opts.WALDir = filepath.Join(s.Members[0].DataDir, "member", "wal")
	if r, err := restore.Run(t.Context(), snapshottest.Source(snapshottest.Kubernetes()), opts); err != nil || len(r.MovedTo) != 1 {
		t.Errorf("%+v, %v; want the log moved aside", r, err)
	}
}

// Files beside the member directory do not belong to etcd, so they are not moved.
func TestMovingAMemberAsideLeavesOtherFiles(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "d")
	snapshottest.Restore(t, snapshottest.Kubernetes(), snapshottest.Single(dir))
	beside := filepath.Join(dir, "name")
	fail(t, os.WriteFile(beside, []byte("m1"), 0o600))
	opts := snapshottest.Single(dir)
	if _, err := restore.Run(t.Context(), snapshottest.Source(snapshottest.Kubernetes()), opts); !errors.Is(err, restore.ErrNotEmpty) {
		t.Errorf("restored beside a file: %v", err)
	}
	opts.MoveAside = true
	r := snapshottest.Restore(t, snapshottest.Kubernetes(), opts)
	if b, err := os.ReadFile(beside); err != nil || string(b) != "m1" || len(r.MovedTo) != 1 {
		t.Errorf("the file beside the member: %q, %v; moved %v", b, err, r.MovedTo)
	}
	if r.Owner == nil || r.Before == nil || *r.Owner != *r.Before {
		t.Errorf("owner %v, before %v", r.Owner, r.Before)
	}
}

// The user is warned if the owner changes, so the result needs the owner of what was there.
func TestTheEarlierOwnerIsThatOfAnExistingTarget(t *testing.T) {
	t.Parallel()
	for below, existed := range map[string]bool{"": true, "new": false} {
		r := snapshottest.Restore(t, snapshottest.Kubernetes(), snapshottest.Single(filepath.Join(t.TempDir(), below)))
		if (r.Before != nil) != existed {
			t.Errorf("the target existed: %t, but its owner was %v", existed, r.Before)
		}
	}
}

func TestAMemberThatAppearsDuringARestoreIsKept(t *testing.T) {
	t.Parallel()
	opts := snapshottest.Single(t.TempDir())
	opts.Accept = func(restore.Copied) error { return os.Mkdir(filepath.Join(opts.DataDir, "member"), 0o700) }
	if _, err := restore.Run(t.Context(), snapshottest.Source(snapshottest.Kubernetes()), opts); !errors.Is(err, restore.ErrNotEmpty) {
		t.Errorf("got %v, want ErrNotEmpty", err)
	}
}
