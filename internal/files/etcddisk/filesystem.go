package etcddisk

import "slices"

// filesystem is what a path shows about the space that it uses. The zero value shares space with nothing.
type filesystem struct {
	// devices has the number of the file, and that of its mount. They differ on Btrfs and on overlays.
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
