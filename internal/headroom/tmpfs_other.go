//go:build !linux

package headroom

// IsInMemory reports whether the files in a directory take memory instead of disk space. Only Linux tells that.
func IsInMemory(string) bool { return false }
