package freespace

import (
	"cmp"

	"golang.org/x/sys/unix"
)

// FromStatfs returns the space that the result of statfs describes.
func FromStatfs(st *unix.Statfs_t) Space {
	block := uint64(cmp.Or(st.Frsize, st.Bsize)) // Bsize is the best size of a write: 1 MiB on virtiofs
	s := Space{Total: bytesOf(st.Blocks, block), Free: bytesOf(st.Bavail, block)}
	// Elsewhere, the difference may be for metadata, as on Btrfs, or for the root of a server. An overlay repeats the
	// numbers of the filesystem below it.
	if kind := uint32(st.Type); kind == unix.EXT4_SUPER_MAGIC || kind == unix.OVERLAYFS_SUPER_MAGIC {
		ofKernel := min(st.Blocks/50, 4096) // ext4 keeps these blocks even from root
		s.OnlyRoot = max(0, bytesOf(st.Bfree, block)-s.Free-bytesOf(ofKernel, block))
	}
	return s
}
