//go:build !linux

package disk

// inspectProcesses returns an empty result: this operating system does not show which files a process
// has open.
func inspectProcesses(Filesystem) sight {
	return sight{}
}
