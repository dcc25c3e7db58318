// Package baddisk creates a filesystem on a disk that fails on request: the kernel
// answers reads and writes with EIO, as for a broken disk. It can also fail one sync of a program, or deny system calls.
package baddisk

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/test/support/need"
)

const (
	blockSize = 4096
	fibmap    = 1 // the ioctl that returns the place of a file's first block
)

// Disk is a mounted filesystem. Its disk is a loop device on a file in memory.
type Disk struct {
	Dir    string
	device string
	image  *os.File
}

// New mounts a new filesystem of a few megabytes. Only written blocks use memory. It skips the test if
// the kernel or the user's permissions do not allow this.
func New(t *testing.T, megabytes int64) *Disk {
	t.Helper()
	fd, err := unix.MemfdCreate("disk", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		t.Skipf("needs files in memory: %v", err)
	}
	d := &Disk{Dir: t.TempDir(), image: os.NewFile(uintptr(fd), "disk")}
	t.Cleanup(func() { _ = d.image.Close() })
	if err := d.image.Truncate(megabytes << 20); err != nil {
		t.Fatal(err)
	}
	path := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), fd)
	mustExecute(t, "mkfs.ext4", "-q", "-F", "-b", fmt.Sprint(blockSize), "-O", "^has_journal", "-E", "lazy_itable_init=0", path)
	d.device = mustExecute(t, "losetup", "--find", "--show", path)
	t.Cleanup(func() { mustExecute(t, "losetup", "--detach", d.device) })
	mustExecute(t, "mount", "-o", "errors=continue", d.device, d.Dir)
	t.Cleanup(func() { mustExecute(t, "umount", "--lazy", d.Dir) })
	return d
}

func mustExecute(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
	if err != nil {
		need.Granted(t, need.LoopDevices, fmt.Errorf("%s: %w: %s", args[0], err, out))
	}
	return strings.TrimSpace(string(out))
}

// Fail makes every read and write of a file fail. Folders, names and sizes stay known, because
// the filesystem stores them at the beginning of the disk.
func (d *Disk) Fail(t *testing.T) {
	t.Helper()
	first := d.firstFile(t)
	// New files can be stored in free blocks before the first file.
	free := mustExecute(t, "debugfs", "-R", "ffb", d.device)
	block, err := strconv.ParseInt(free[strings.LastIndexByte(free, ' ')+1:], 10, 64)
	if err != nil {
		t.Fatalf("find a free block: %s", free)
	}
	d.endAt(t, min(first, block*blockSize))
}

// FailBehind makes every read fail, except those of the first bytes of the first file.
func (d *Disk) FailBehind(t *testing.T, bytes int64) {
	t.Helper()
	d.endAt(t, d.firstFile(t)+bytes)
}

// endAt removes everything from a place of the disk on.
func (d *Disk) endAt(t *testing.T, place int64) {
	t.Helper()
	if err := d.image.Truncate(place); err != nil {
		t.Fatal(err)
	}
	if _, err := unix.FcntlInt(d.image.Fd(), unix.F_ADD_SEALS, unix.F_SEAL_GROW); err != nil {
		t.Fatal(err)
	}
}

// firstFile returns the place of the first file on the disk. It removes all files from the
// memory of the kernel, so that they are read from the disk.
func (d *Disk) firstFile(t *testing.T) (first int64) {
	t.Helper()
	unix.Sync()
	err := filepath.WalkDir(d.Dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		at, err := unix.IoctlGetInt(int(f.Fd()), fibmap)
		if at := int64(at) * blockSize; at > 0 && (first == 0 || at < first) {
			first = at
		}
		if err != nil {
			return err
		}
		return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // or it would be read from memory
	})
	if err != nil || first == 0 {
		t.Fatalf("find the first file of %s: %v", d.Dir, err)
	}
	return first
}
