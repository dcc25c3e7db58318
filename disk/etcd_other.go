//go:build !linux

package disk

import "io/fs"

// inspectProcesses returns an empty result: this operating system does not show which files a process
// has open.
func inspectProcesses(fs.FS, Filesystem) sight {
	return sight{}
}
