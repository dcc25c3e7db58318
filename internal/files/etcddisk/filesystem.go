package etcddisk

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/machine"
)

// filesystem is what a path shows about the space that it uses. The zero value shares space with nothing.
type filesystem struct {
	// devices has the number of the file, and that of its mount. They differ on Btrfs and on overlays. On ZFS, it has
	// those of all datasets of the pool.
	devices []string
	// isView means that other devices lead to the same space, as for an overlay, or a subvolume of Btrfs.
	isView      bool
	total, free int64 // bytes
}

// sharesSpace reports whether a write to one filesystem takes space from the other.
func (f filesystem) sharesSpace(other filesystem) bool {
	const drift = 8 << 20 // what others may write between two readings
	if slices.ContainsFunc(f.devices, func(device string) bool { return slices.Contains(other.devices, device) }) {
		return true
	}
	return (f.isView || other.isView) && f.total == other.total && max(f.free-other.free, other.free-f.free) < drift
}

// poolOf returns the devices of the other mounted datasets in the ZFS pool of a device. They share its free space, but
// not even its size: each dataset reports its own content plus what is free.
func poolOf(device string, mounts []machine.Mount) (devices []string) {
	pool := func(m machine.Mount) string { name, _, _ := strings.Cut(m.Source, "/"); return name }
	own := slices.IndexFunc(mounts, func(m machine.Mount) bool { return m.Kind == "zfs" && m.Device == device })
	for _, m := range mounts {
		if own >= 0 && m.Kind == "zfs" && m.Device != device && pool(m) == pool(mounts[own]) {
			devices = append(devices, m.Device)
		}
	}
	return devices
}
