//go:build unix

package freespace

import "golang.org/x/sys/unix"

func stat(dir string) (Space, error) {
	var st unix.Statfs_t
	err := unix.Statfs(dir, &st)
	return FromStatfs(&st), err
}

// bytesOf does not overflow for a filesystem that claims to be endless, as some on top of a bucket do.
func bytesOf(blocks, size uint64) int64 { return int64(min(blocks, 1<<61/max(size, 1)) * size) }

// LacksInodes reports whether the filesystem of dir has room for fewer new files than are needed. One without a limit,
// such as Btrfs, reports a total of 0.
func LacksInodes(dir string, need uint64) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && st.Files > 0 && uint64(st.Ffree) < need
}
