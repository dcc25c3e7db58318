//go:build !linux

package tempdir

func inMemory(string) bool { return false }
