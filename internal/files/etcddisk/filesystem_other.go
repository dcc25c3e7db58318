//go:build !linux

package etcddisk

import "github.com/etcdkit/etcdkit/internal/machine"

// filesystemOf returns the zero value, because only Linux shows the locks of other processes.
func filesystemOf(string, []machine.Mount) filesystem { return filesystem{} }
