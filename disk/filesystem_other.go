//go:build !linux

package disk

import "os"

// dsync makes every write return only when its data is on the disk.
const dsync = os.O_SYNC

// StatFilesystem describes the filesystem of a folder. On this system, it only inspects the folder
// itself.
func StatFilesystem(dir string) (Filesystem, error) {
	_, err := os.Stat(dir)
	return Filesystem{Type: "unknown"}, err
}
