//go:build full

package restore_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/embedded"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/internal/testing/snapshottest"
)

func TestARestoreToARevisionNeedsNoRoomForTwoCopies(t *testing.T) {
	t.Parallel()
	const values, valueSize, writeAheadLog = 400, 512 << 10, 160 << 20
	disk := t.TempDir()
	c := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	opts := snapshottest.Single(filepath.Join(disk, "d"))
	for i := range values {
		put, err := c.Put(t.Context(), fmt.Sprint(i), fmt.Sprintf("%*d", valueSize, i))
		fail(t, err)
		opts.ToRevision = put.Header.Revision
	}
	b := snapshottest.Take(t, c)
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, fmt.Sprint("size=", len(b)+writeAheadLog)); err != nil {
		t.Skipf("SKIPPED: cannot mount a small filesystem: %v", err)
	}
	t.Cleanup(func() { fail(t, unix.Unmount(disk, unix.MNT_DETACH)) })
	if r := snapshottest.Restore(t, b, opts); r.Report.LiveKeys != values {
		t.Errorf("got %d keys, want %d", r.Report.LiveKeys, values)
	}
}
