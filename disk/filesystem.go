package disk

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Filesystem describes the filesystem and the device of a folder. Unknown fields
// are empty.
type Filesystem struct {
	Type         string   `json:"type"`
	MountPoint   string   `json:"mountPoint,omitempty"`
	MountOptions []string `json:"mountOptions,omitempty"`
	Device       string   `json:"device,omitempty"`
	Model        string   `json:"model,omitempty"`
	Rotational   *bool    `json:"rotational,omitempty"`
	// Virtual is set for a virtual machine's disk, whose real properties are
	// unknown.
	Virtual    bool   `json:"virtual,omitempty"`
	Scheduler  string `json:"scheduler,omitempty"`
	WriteCache string `json:"writeCache,omitempty"` // "write back" or "write through"
	FreeBytes  int64  `json:"freeBytes"`
	TotalBytes int64  `json:"totalBytes"`
	// Underneath is the storage that holds the files of an overlay, or the blocks of a loop device.
	Underneath []Layer `json:"underneath,omitempty"`

	id string // equal for folders on the same filesystem
}

// Layer is a filesystem or a device below the one that is measured.
type Layer struct {
	Path string `json:"path"`
	Type string `json:"type"` // "" where it cannot be seen from here
}

func (l Layer) String() string {
	if l.Type == "" {
		return l.Path + " (not visible from here)"
	}
	return fmt.Sprintf("%s (%s)", l.Path, l.Type)
}

// Warning is a doubt about a measurement. It never changes the verdict.
type Warning struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

// minFree is the free space below which the check warns, because etcd needs room to grow.
const minFree = 1 << 30

// Kind returns the kind of disk, "" if it is unknown.
func (fs Filesystem) Kind() string {
	switch {
	case fs.Virtual: // what a virtual disk reports about itself is unreliable
		return "virtual"
	case fs.Rotational == nil:
		return ""
	case *fs.Rotational:
		return "rotational"
	}
	return "non-rotational"
}

// refuseMemory returns an error if the data would be in memory.
func refuseMemory(fs Filesystem, opts Options) error {
	where := ""
	if isMemory(fs.Type) {
		where = fs.Type
	}
	for _, l := range fs.Underneath {
		if where == "" && isMemory(l.Type) {
			where = fmt.Sprintf("%s over %s", fs.Type, l)
		}
	}
	if where == "" {
		return nil
	}
	err := fmt.Errorf("%w %s: it is on %s, which is in memory and not on a disk", ErrCannotMeasure, opts.Dir, where)
	return hint.With(err, "pass a directory on the disk that etcd will use")
}

// isMemory reports whether a filesystem or a device keeps its data in memory.
func isMemory(kind string) bool {
	return slices.Contains([]string{"tmpfs", "ramfs", "devtmpfs", "hugetlbfs", "zram", "ram"}, kind)
}

// isNetwork reports whether the data of a filesystem or a device is reached
// through a network, or through a host that may keep it anywhere.
func isNetwork(kind string) bool {
	kind = strings.TrimPrefix(strings.TrimPrefix(kind, "fuse."), "fuseblk.")
	if strings.HasPrefix(kind, "nfs") {
		return true
	}
	return slices.Contains(networkKinds(), kind)
}

func networkKinds() []string {
	return []string{
		"9p", "acfs", "afs", "afpfs", "beegfs", "ceph", "ceph-fuse", "cifs", "coda", "davfs", "davfs2", "gcsfuse", "gfs2", "glusterfs",
		"goofys", "gpfs", "juicefs", "lustre", "moosefs", "mfs", "ncpfs", "ocfs2", "orangefs", "panfs", "prl_fs", "pvfs2", "quobyte",
		"rclone", "s3fs", "seaweedfs", "smb3", "smbfs", "sshfs", "vboxsf", "virtiofs", "vmhgfs", "vmhgfs-fuse", "wekafs", "xtreemfs",
		"nbd", "rbd", "drbd", // devices
	}
}

// unlinks reports whether an unlinked file is synced like any other. It is not on
// ZFS, which logs nothing for it and would look too fast, and on f2fs, which
// writes a checkpoint at every sync and would look too slow.
func (fs Filesystem) unlinks() bool {
	return fs.Type != "zfs" && fs.Type != "f2fs"
}

// warn adds the doubts that the filesystem and the numbers raise.
func (r *Report) warn() {
	fs, add := r.Filesystem, r.addWarning
	switch kind := fs.Type; {
	case kind == "overlay":
		add("overlay", "the directory is on an overlay, the writable layer of a container; keep etcd's data on a volume")
	case isNetwork(kind):
		add("network", "%s is a network filesystem, which etcd does not recommend: every sync waits for the network", kind)
	case strings.HasPrefix(kind, "fuse"):
		add("fuse", "%s runs in user space; it may report a sync as done before the data is on a disk", kind)
	}
	for _, l := range fs.Underneath {
		switch {
		case isNetwork(l.Type):
			add("network", "the data is stored on %s over the network, which etcd does not recommend: every sync waits for the network", l)
		case l.Type == "":
			add("underneath", "the data is stored on %s; that may be in memory or on the network", l)
		case strings.HasPrefix(fs.Device, "/dev/loop"):
			add("underneath", "the device is a file, %s; the filesystem of that file makes every sync slower", l)
		}
	}
	if fs.TotalBytes > 0 && fs.FreeBytes < minFree {
		add("space", "only %s free; etcd's database and WAL need space to grow", output.Bytes(fs.FreeBytes))
	}
	for _, o := range []string{"nobarrier", "barrier=0"} {
		if slices.Contains(fs.MountOptions, o) {
			add("barrier", "mounted with %s: a sync does not flush the disk's cache, so a power failure can lose acknowledged writes", o)
		}
	}
	if floor := r.plausible(); r.Fsync.Count > 0 && r.Fsync.P50Seconds < floor {
		add("sync", "half of the syncs took less than %.0f µs, which is implausibly fast for this kind of disk; it may report a sync as done before the data is safe", floor*1e6)
	}
}

// plausible returns the shortest time that a real sync can take. A rotational disk
// waits for a rotation unless its cache has a battery; any other disk needs the
// time of a call through the kernel to the device and back.
func (r *Report) plausible() float64 {
	const rotating, solid = 500e-6, 8e-6
	if fs := r.Filesystem; fs.Rotational != nil && *fs.Rotational && !fs.Virtual {
		return rotating
	}
	return solid
}
