//go:build unix

package owner

import "golang.org/x/sys/unix"

// Of returns the owner of a file, nil if that cannot be found out.
func Of(path string) *IDs {
	var st unix.Stat_t
	if unix.Lstat(path, &st) != nil {
		return nil
	}
	return &IDs{UID: int(st.Uid), GID: int(st.Gid)}
}
