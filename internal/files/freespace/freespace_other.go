//go:build unix && !linux

package freespace

import "golang.org/x/sys/unix"

// FromStatfs returns the space that the result of statfs describes.
func FromStatfs(st *unix.Statfs_t) Space {
	block := uint64(st.Bsize) // the types differ between systems
	return Space{Total: bytesOf(uint64(st.Blocks), block), Free: bytesOf(uint64(max(st.Bavail, 0)), block)}
}
