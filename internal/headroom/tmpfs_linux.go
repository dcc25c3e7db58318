package headroom

import "golang.org/x/sys/unix"

// IsInMemory reports whether the files in a directory take memory instead of disk space.
func IsInMemory(dir string) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && st.Type == unix.TMPFS_MAGIC
}
