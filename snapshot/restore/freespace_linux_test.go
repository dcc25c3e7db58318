package restore_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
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

func TestALogIsCopiedOnlyIfTheDiskHasRoom(t *testing.T) {
	t.Parallel()
	const unit, writeAheadLog = 1 << 20, 128 << 20
	for name, tc := range map[string]struct {
		room, log int // in bytes; the base takes one unit
		downloads int
		revision  int64 // of the base; if it is known, the log is read while the base is copied
	}{
		"little room":             {room: 2.5 * unit, log: 1, downloads: 1},
		"little room for a log":   {room: 3.5 * unit, log: unit, downloads: 2},
		"the base needs the room": {room: 3.5 * unit, log: unit, downloads: 2, revision: 2},
		"room for its copy":       {room: 4.5 * unit, log: unit, downloads: 1},
	} {
		src, opts, log := baseWithLog(t, smallDisk(t, fmt.Sprint("size=", writeAheadLog+tc.room)), unit*9/10, tc.log)
		src.Revision = tc.revision
		r, err := restore.Run(t.Context(), src, opts)
		if fail(t, err); log.reads != tc.downloads || r.Report.LiveKeys != 2 {
			t.Errorf("%s: %d downloads, %d keys; want %+v and 2 keys", name, log.reads, r.Report.LiveKeys, tc)
		}
	}
}

func TestARestoreReleasesBlocksOnlyIfTheDiskMayBecomeFull(t *testing.T) {
	t.Parallel()
	const unit, writeAheadLog = 1 << 20, 128 << 20
	// The log is too large for a copy, so it is read twice.
	puts := []*mvccpb.KeyValue{{Key: []byte("a"), Value: make([]byte, unit*9/10)}, {Key: []byte("a"), Value: make([]byte, unit)}, {Key: []byte("a")}}
	for room, want := range map[int]bool{2.5 * unit: true, 3.5 * unit: false} {
		src, opts := snapshottest.Source(database(t, puts[:1])), snapshottest.Single(smallDisk(t, fmt.Sprint("size=", writeAheadLog+room)))
		var stat unix.Stat_t // at the last read of the log, which follows that of the base
		src.Changes = &observedLog{ChangeLog: changesOf{t, database(t, puts)}, before: func() error { return unix.Stat(pathBelow(t, opts.DataDir, "db"), &stat) }}
		opts.ToRevision, opts.SkipHashCheck = 4, true
		_, err := restore.Run(t.Context(), src, opts)
		if fail(t, err); stat.Blocks*512 < stat.Size/2 != want {
			t.Errorf("with %d bytes of room: %d blocks for %d bytes; want released blocks: %t", room, stat.Blocks, stat.Size, want)
		}
	}
}

// The disk becomes full at each file and folder that a restore creates, one after the other.
func TestAFullDiskIsReportedAtEveryStep(t *testing.T) {
	t.Parallel()
	for files := 1; ; files++ {
		disk := smallDisk(t, fmt.Sprint("size=256m,nr_inodes=", files))
		src, opts, _ := baseWithLog(t, disk, 1, 1)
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
