package store

import (
	"io/fs"
	"syscall"
	"time"
)

// arrival is when a file was created or written on this disk. Its modification
// time may be older, because tools that copy files keep that.
func arrival(info fs.FileInfo) time.Time {
	data, ok := info.Sys().(*syscall.Win32FileAttributeData)
	if !ok {
		return info.ModTime()
	}
	if made := time.Unix(0, data.CreationTime.Nanoseconds()); made.After(info.ModTime()) {
		return made
	}
	return info.ModTime()
}
