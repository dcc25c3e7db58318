package freespace_test

import (
	"errors"
	"math"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/smalldisk"
)

func TestTheNumbersOfStatfsBecomeBytes(t *testing.T) {
	t.Parallel()
	const block = 4096
	for name, tc := range map[string]struct {
		st   unix.Statfs_t
		want freespace.Space
	}{
		"virtiofs":       {unix.Statfs_t{Bsize: 1 << 20, Frsize: block, Blocks: 10, Bfree: 3, Bavail: 3}, freespace.Space{Total: 10 * block, Free: 3 * block}},
		"no fragments":   {unix.Statfs_t{Bsize: block, Blocks: 10, Bfree: 3, Bavail: 3}, freespace.Space{Total: 10 * block, Free: 3 * block}},
		"not ext4":       {unix.Statfs_t{Type: unix.NFS_SUPER_MAGIC, Frsize: block, Blocks: 10, Bfree: 9, Bavail: 3}, freespace.Space{Total: 10 * block, Free: 3 * block}},
		"ext4":           {unix.Statfs_t{Type: unix.EXT4_SUPER_MAGIC, Frsize: block, Blocks: 1e6, Bfree: 4096 + 10, Bavail: 3}, freespace.Space{Total: 1e6 * block, Free: 3 * block, OnlyRoot: 7 * block}},
		"without an end": {unix.Statfs_t{Frsize: block, Blocks: math.MaxUint64 / block, Bavail: math.MaxUint64 / block}, freespace.Space{Total: 1 << 61, Free: 1 << 61}},
	} {
		if got := freespace.FromStatfs(&tc.st); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestAFilesystemWithoutASizeIsNotFull(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	need.Granted(t, need.Mounts, unix.Mount("ramfs", dir, "ramfs", 0, ""))
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	ctx := freespace.WithReserve(t.Context(), &freespace.Reserve{EtcdOn: func(string) freespace.User { return freespace.Ordinary }})
	if _, err := freespace.Of(dir, freespace.Root); !errors.Is(err, freespace.ErrUnknown) {
		t.Errorf("got %v, want ErrUnknown", err)
	}
	if err := freespace.Check(ctx, dir, 1<<30); err != nil {
		t.Error(err)
	}
}

func TestWhoMayTakeTheBlocksOfRoot(t *testing.T) {
	t.Parallel()
	const mb = 1_000_000
	dir := smalldisk.OnlyForRoot(t, 50*mb) // and about 300 MB for root
	for name, tc := range map[string]struct {
		etcd           freespace.User
		isBackup, fits bool
		size           int64
	}{
		"a recovery":                          {freespace.Nobody, false, true, 300 * mb},
		"more than root has":                  {freespace.Nobody, false, false, 400 * mb},
		"a backup":                            {freespace.Nobody, true, false, 60 * mb},
		"a backup in the ordinary blocks":     {freespace.Nobody, true, true, 40 * mb},
		"a drill beside root's etcd":          {freespace.Root, false, true, 150 * mb},
		"a drill in the reserve of that etcd": {freespace.Root, false, false, 300 * mb},
		"a small backup beside that etcd":     {freespace.Root, true, true, 40 * mb},
		"a large backup beside that etcd":     {freespace.Root, true, false, 60 * mb},
		"a drill beside another etcd":         {freespace.Ordinary, false, false, 2 * mb},
		"a backup beside another etcd":        {freespace.Ordinary, true, false, 2 * mb},
	} {
		ctx := freespace.WithReserve(t.Context(), &freespace.Reserve{EtcdOn: func(string) freespace.User { return tc.etcd }})
		if tc.isBackup {
			ctx = freespace.ForBackup(ctx)
		}
		err := freespace.Check(ctx, dir, tc.size)
		if (err == nil) != tc.fits {
			t.Errorf("%s: %v", name, err)
		}
		if refusal, ok := errors.AsType[*freespace.ReserveError](err); ok && refusal.Spare() >= 2*mb && freespace.Check(ctx, dir, refusal.Spare()) != nil {
			t.Errorf("%s: the %d spare bytes do not fit", name, refusal.Spare())
		}
	}
	if err := freespace.Check(freespace.WithoutEstimates(t.Context()), dir, 1<<50); err != nil {
		t.Errorf("without estimates: %v", err)
	}
}
