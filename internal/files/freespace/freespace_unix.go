//go:build unix

package freespace

import "golang.org/x/sys/unix"

// Of returns how many bytes an unprivileged user can still write below dir.
func Of(dir string) (uint64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, err
	}
	return uint64(st.Bavail) * uint64(st.Bsize), nil // the types differ between systems
}

// LacksInodes reports whether the filesystem of dir has room for fewer new files than are needed. One without a limit,
// such as Btrfs, reports a total of 0.
func LacksInodes(dir string, need uint64) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && st.Files > 0 && uint64(st.Ffree) < need
}
