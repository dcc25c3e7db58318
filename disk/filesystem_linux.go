package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// dsync makes every write return only when its data is on the disk.
const dsync = unix.O_DSYNC

// StatFilesystem describes the filesystem of a folder.
func StatFilesystem(dir string) (Filesystem, error) {
	f, err := os.OpenFile(dir, unix.O_PATH, 0) // needs no permission to read dir
	if err != nil {
		return Filesystem{}, err
	}
	defer f.Close()
	var st unix.Statfs_t
	if err := unix.Fstatfs(int(f.Fd()), &st); err != nil {
		return Filesystem{}, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	space := freespace.FromStatfs(&st)
	fs := Filesystem{Type: magicName(int64(st.Type)), FreeBytes: space.Free, TotalBytes: space.Total} // Type is a uint32 on s390x
	// All below comes from /proc and /sys, which a container may hide.
	m, ok := mountOf(machine.Self(machine.Local), int(f.Fd()))
	if !ok {
		return fs, nil
	}
	fs.Type, fs.MountPoint, fs.MountOptions, fs.Device, fs.id = m.Kind, m.Point, m.Options, m.Source, m.Device
	fs.readQueue(m)
	fs.lookUnderneath(m)
	return fs, nil
}

// mountOf returns the mount behind an open file of a process.
func mountOf(p machine.Process, fd int) (machine.Mount, bool) {
	_, rest, _ := strings.Cut(p.Text("fdinfo/"+strconv.Itoa(fd)), "mnt_id:")
	id, _, _ := strings.Cut(strings.TrimSpace(rest), "\n")
	for _, m := range p.Mounts() {
		if m.ID == id {
			return m, true
		}
	}
	return machine.Mount{}, false
}

// readQueue reads the kernel's settings for the block device of a mount.
func (fs *Filesystem) readQueue(m machine.Mount) {
	dir, err := filepath.EvalSymlinks("/sys/dev/block/" + blockDevice(m))
	if err != nil {
		return
	}
	if _, err := os.Stat(filepath.Join(dir, "queue")); errors.Is(err, os.ErrNotExist) {
		dir = filepath.Dir(dir) // a partition's queue is that of its disk
	}
	read := func(name string) string {
		b, _ := os.ReadFile(filepath.Join(dir, name)) // absent on some devices
		return strings.TrimSpace(string(b))
	}
	if r := read("queue/rotational"); r != "" {
		rotational := r == "1"
		fs.Rotational = &rotational
	}
	fs.Scheduler = selectedOption(read("queue/scheduler"))
	fs.WriteCache = read("queue/write_cache")
	fs.Model = read("device/model")
	fs.Virtual = isVirtual(dir, fs.Model)
}

// blockDevice returns the number of the device behind a mount, major:minor.
func blockDevice(m machine.Mount) string {
	if strings.HasPrefix(m.Source, "/dev/") { // btrfs has a device number of its own
		var st unix.Stat_t
		if unix.Stat(m.Source, &st) == nil && st.Mode&unix.S_IFMT == unix.S_IFBLK {
			return fmt.Sprintf("%d:%d", unix.Major(uint64(st.Rdev)), unix.Minor(uint64(st.Rdev))) // uint32 on mips
		}
	}
	return m.Device
}

// isVirtual recognizes a hypervisor's disk by its bus or its name.
func isVirtual(path, model string) bool {
	for _, bus := range []string{"/virtio", "/vmbus", "/VMBUS", "/vbd-", "/xen"} {
		if strings.Contains(path, bus) {
			return true
		}
	}
	model = strings.ToLower(model)
	return strings.Contains(model, "virtual") || strings.Contains(model, "qemu")
}

// selectedOption returns the word in brackets: "none [mq-deadline]" is mq-deadline.
func selectedOption(list string) string {
	if _, rest, ok := strings.Cut(list, "["); ok {
		word, _, _ := strings.Cut(rest, "]")
		return word
	}
	return list
}

// magicName names the filesystems that matter here where /proc does not.
func magicName(magic int64) string {
	switch magic {
	case unix.TMPFS_MAGIC:
		return "tmpfs"
	case unix.RAMFS_MAGIC:
		return "ramfs"
	case unix.EXT4_SUPER_MAGIC:
		return "ext4"
	case unix.XFS_SUPER_MAGIC:
		return "xfs"
	case unix.BTRFS_SUPER_MAGIC:
		return "btrfs"
	case unix.OVERLAYFS_SUPER_MAGIC:
		return "overlay"
	case unix.NFS_SUPER_MAGIC:
		return "nfs"
	case unix.SMB2_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC:
		return "cifs"
	case unix.FUSE_SUPER_MAGIC:
		return "fuse"
	case unix.F2FS_SUPER_MAGIC:
		return "f2fs"
	case unix.V9FS_MAGIC:
		return "9p"
	case unix.AFS_SUPER_MAGIC:
		return "afs"
	case unix.CODA_SUPER_MAGIC:
		return "coda"
	case unix.OCFS2_SUPER_MAGIC:
		return "ocfs2"
	case 0x00c36400:
		return "ceph"
	case 0x0bd00bd0:
		return "lustre"
	case 0x47504653:
		return "gpfs"
	case 0x01161970:
		return "gfs2"
	case 0x2fc12fc1:
		return "zfs"
	}
	return fmt.Sprintf("0x%x", magic)
}
