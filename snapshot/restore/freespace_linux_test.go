package restore_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/testing/snapshottest"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// smallDisk returns an empty filesystem with these options of tmpfs.
func smallDisk(t *testing.T, options string) string {
	t.Helper()
	disk := t.TempDir()
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, options); err != nil {
		t.Skipf("SKIPPED: cannot mount a small filesystem: %v", err)
	}
	t.Cleanup(func() { fail(t, unix.Unmount(disk, unix.MNT_DETACH)) })
	return disk
}

func TestARestoreSavesSpaceOnlyIfTheDiskMayBecomeFull(t *testing.T) {
	t.Parallel()
	const unit, writeAheadLog = 1 << 20, 128 << 20
	for name, tc := range map[string]struct {
		room, log int // in bytes; the base takes one unit
		released  bool
		downloads int
	}{
		"enough room":           {room: 3.5 * unit, log: 1, downloads: 1},
		"little room":           {room: 2.5 * unit, log: 1, released: true, downloads: 1},
		"little room for a log": {room: 3.5 * unit, log: unit, released: true, downloads: 2},
		"room for its copy":     {room: 4.5 * unit, log: unit, released: true, downloads: 1},
	} {
		src, opts, log := baseWithLog(t, smallDisk(t, fmt.Sprint("size=", writeAheadLog+tc.room)), unit*9/10, tc.log)
		var old *os.File
		log.remote, log.before = true, func() (err error) {
			if old == nil {
				old, err = os.Open(pathBelow(t, opts.DataDir, "db.old"))
			}
			return err
		}
		r, err := restore.Run(t.Context(), src, opts)
		fail(t, err)
		var stat unix.Stat_t
		fail(t, errors.Join(unix.Fstat(int(old.Fd()), &stat), old.Close()))
		if released := stat.Blocks*512 < stat.Size/2; released != tc.released || log.reads != tc.downloads || r.Report.LiveKeys != 2 {
			t.Errorf("%s: released %t, %d downloads, %d keys; want %+v and 2 keys", name, released, log.reads, r.Report.LiveKeys, tc)
		}
	}
}

// The disk becomes full at each file and folder that a restore creates, one after the other.
func TestAFullDiskIsReportedAtEveryStep(t *testing.T) {
	t.Parallel()
	for files := 1; ; files++ {
		disk := smallDisk(t, fmt.Sprint("size=256m,nr_inodes=", files))
		src, opts, log := baseWithLog(t, disk, 1, 1)
		log.remote = true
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
