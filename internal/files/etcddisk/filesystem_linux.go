package etcddisk

import (
	"fmt"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// filesystemOf returns the filesystem of a path, or the zero value.
func filesystemOf(path string, mounts []machine.Mount) filesystem {
	var file unix.Stat_t
	var st unix.Statfs_t
	if unix.Stat(path, &file) != nil || unix.Statfs(path, &st) != nil {
		return filesystem{}
	}
	kind, space, device := uint32(st.Type), freespace.FromStatfs(&st), uint64(file.Dev) // the types differ between architectures
	f := filesystem{
		devices: []string{fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device))},
		isView:  kind == unix.OVERLAYFS_SUPER_MAGIC || kind == unix.BTRFS_SUPER_MAGIC,
		total:   space.Total, free: space.Free,
	}
	f.devices = append(f.devices, poolOf(f.devices[0], mounts)...)
	isOfOtherProcess := strings.Contains(path, "/fd/") && !strings.HasPrefix(path, "/proc/self/") // it may have other mounts
	if abs, err := filepath.Abs(path); err == nil && f.isView && !isOfOtherProcess {
		resolved, _ := filepath.EvalSymlinks(abs) // "" is on no mount
		if on := machine.MountOf(mounts, resolved); on.Device != "" {
			f.devices = append(f.devices, on.Device)
		}
	}
	return f
}
