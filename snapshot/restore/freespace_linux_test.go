package restore_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/baddisk"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// smallDisk returns an empty filesystem with these options of tmpfs.
func smallDisk(t *testing.T, options string) string {
	t.Helper()
	disk := t.TempDir()
	need.Granted(t, need.Mounts, unix.Mount("tmpfs", disk, "tmpfs", 0, options))
	t.Cleanup(func() { fail(t, unix.Unmount(disk, unix.MNT_DETACH)) })
	return disk
}

// Superseded changes of the log never reach the disk.
func TestARestoreNeedsRoomOnlyForWhatSurvives(t *testing.T) {
	t.Parallel()
	const unit, writeAheadLog = 1 << 20, 128 << 20
	puts := slices.Repeat([]*mvccpb.KeyValue{{Key: []byte("a"), Value: make([]byte, unit)}}, 8)
	src, opts := snapshottest.Source(database(t, puts[:1])), snapshottest.Single(smallDisk(t, fmt.Sprint("size=", writeAheadLog+3*unit)))
	src.Changes, opts.ToRevision, opts.SkipHashCheck = changesOf{t, database(t, puts)}, 9, true
	opts.Accept = func(restore.Copied) error {
		info, err := os.Stat(pathBelow(t, opts.DataDir, "db.new"))
		if err == nil && info.Size()/unit != 1 {
			t.Errorf("%d bytes of the log were written, want one value", info.Size())
		}
		return err
	}
	_, err := restore.Run(t.Context(), src, opts)
	fail(t, err)
}

func TestADatabaseThatIsOnlyReadNeedsNoRoomForAWAL(t *testing.T) {
	t.Parallel()
	src, opts := baseWithLog(t, smallDisk(t, "size=32m"), 1<<20, 1<<20)
	opts.NoWAL = true
	_, err := restore.Run(t.Context(), src, opts)
	fail(t, err)
	if snapshottest.ContentOf(t, opts.DataDir) == "" {
		t.Error("the database is empty")
	}
}

// On ext4, the second file of the WAL takes all that is left before it fails.
func TestARestoreNeedsRoomForOneFileOfTheWAL(t *testing.T) {
	t.Parallel()
	disk := baddisk.New(t, 100).Dir
	snapshottest.Restore(t, snapshottest.Kubernetes(), snapshottest.Single(disk))
	if entries, err := os.ReadDir(disk + "/member/wal"); err != nil || len(entries) != 1 {
		t.Errorf("the WAL has %v, %v; want one file", entries, err)
	}
}

func TestARestoreNeedsNoModes(t *testing.T) {
	t.Parallel()
	opts := snapshottest.Single(t.TempDir())
	fail(t, baddisk.Denying(t, func() error {
		_, err := restore.Run(t.Context(), snapshottest.Source(snapshottest.Kubernetes()), opts)
		return err
	}, unix.SYS_FCHMODAT, unix.SYS_FCHMOD))
}

// The disk becomes full at each file and folder that a restore creates, one after the other.
func TestAFullDiskIsReportedAtEveryStep(t *testing.T) {
	t.Parallel()
	for files := 1; ; files++ {
		disk := smallDisk(t, fmt.Sprint("size=256m,nr_inodes=", files))
		src, opts := baseWithLog(t, disk, 1, 1)
		_, err := restore.Run(t.Context(), src, opts)
		if err == nil {
			if pathBelow(t, disk, "0000000000000000-0000000000000000.wal") == "" || snapshottest.ContentOf(t, opts.DataDir) == "" {
				t.Errorf("with room for %d files, the restored member is incomplete", files)
			}
			return
		}
		if left, _ := os.ReadDir(disk); !errors.Is(err, unix.ENOSPC) || !strings.Contains(err.Error(), disk) || len(left) > 0 {
			t.Fatalf("with room for %d files: %v, and %v is left; want the cause and the path", files, err, left)
		}
	}
}
