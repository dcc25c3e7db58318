//go:build unix

package restore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/internal/files/owner"
)

// stageBesideMember returns a complete stage in a target that already has a member.
func stageBesideMember(t *testing.T) (*stagedDir, Options) {
	t.Helper()
	opts := Options{DataDir: t.TempDir(), MoveAside: true, Log: zap.NewNop(), Now: func() time.Time { return time.Unix(0, 0) }}
	if err := os.MkdirAll(filepath.Join(opts.DataDir, "member", "old"), 0o700); err != nil {
		t.Fatal(err)
	}
	stage, err := openStagedDir(t.Context(), opts, 0)
	if err == nil {
		t.Cleanup(func() { _ = stage.close() })
		err = os.Mkdir(stage.stagedWAL(), 0o700)
	}
	if err != nil {
		t.Fatal(err)
	}
	return stage, opts
}

// Another program can change the target while a restore runs.
func TestAFailedLastStepKeepsTheOldMember(t *testing.T) {
	t.Parallel()
	for want, disturb := range map[string]func(*stagedDir, *Options) error{
		"set the owner: lstat": func(s *stagedDir, opts *Options) error {
			opts.Owner = &owner.IDs{UID: os.Getuid(), GID: os.Getgid()}
			return os.RemoveAll(filepath.Join(s.stage, "member"))
		},
		"no such file": func(s *stagedDir, opts *Options) error {
			opts.Now = func() time.Time { // called directly before the moves
				_ = os.RemoveAll(filepath.Join(s.stage, "member"))
				return time.Now()
			}
			return nil
		},
	} {
		stage, opts := stageBesideMember(t)
		if err := disturb(stage, &opts); err != nil {
			t.Fatal(err)
		}
		if err := stage.commit(opts); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("got %v, want one error with %q", err, want)
		}
		if _, err := os.Stat(filepath.Join(stage.dir, "member", "old")); err != nil {
			t.Errorf("%s: the old member is not in its place: %v", want, err)
		}
	}
}

func TestTwoRestoresInOneSecondKeepBothOldMembers(t *testing.T) {
	t.Parallel()
	stage, opts := stageBesideMember(t)
	first := filepath.Join(stage.dir, "member.old-19700101T000000Z")
	if err := os.Mkdir(first, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := stage.commit(opts); err != nil {
		t.Fatal(err)
	}
	for _, kept := range []string{first, first + "-2/old"} {
		if _, err := os.Stat(kept); err != nil {
			t.Error(err)
		}
	}
}

func TestATargetThatDisappearsIsReported(t *testing.T) {
	t.Parallel()
	for removed, want := range map[string]string{"data": "directory in the data directory", "logs": "directory beside the WAL directory"} {
		root := t.TempDir()
		stage, err := openStagedDir(t.Context(), Options{DataDir: filepath.Join(root, "data"), WALDir: filepath.Join(root, "logs", "wal")}, 0)
		if err == nil {
			err = os.RemoveAll(filepath.Join(root, removed))
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := stage.makeStage(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("without %s: %v, want %q", removed, err, want)
		}
		_ = stage.close()
	}
}

// A link to a disk that is not mounted leads nowhere.
func TestATargetBehindABrokenLinkIsReported(t *testing.T) {
	t.Parallel()
	link := filepath.Join(t.TempDir(), "etcd")
	if err := os.Symlink("disk/etcd", link); err != nil {
		t.Fatal(err)
	}
	if _, err := openStagedDir(t.Context(), Options{DataDir: link}, 0); err == nil || !strings.HasPrefix(err.Error(), "create the data directory") {
		t.Errorf("got %v, want an error about the data directory", err)
	}
}

func TestOnlyTheLogBesideAMemberCanBeMovedAside(t *testing.T) {
	t.Parallel()
	stage := &stagedDir{wal: "data/log", walBeside: true}
	for name, want := range map[string]bool{"log": true, "log.old-1": true, "member": false} {
		if got := stage.besideMember(name, true); got != want {
			t.Errorf("%s counts as a log: %t, want %t", name, got, want)
		}
	}
}
