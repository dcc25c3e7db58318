// Package start postpones the first garbage collection, which would take a fifth of
// the run time of a short command.
package start

import (
	"runtime"
	"runtime/debug"
	"sync/atomic"
)

// percent is the setting that the garbage collector has after the first collection.
// Until then it is four times the default, so that this collection begins at a heap of
// 16 MB. The package imports next to nothing, so that it is among the first to be
// initialized.
var percent = postpone() //nolint:gochecknoglobals // nothing else runs before main

func postpone() *atomic.Int64 {
	p := new(atomic.Int64)
	p.Store(int64(debug.SetGCPercent(400)))
	probe := new([16]byte) // unreachable, so the first collection frees it
	runtime.AddCleanup(probe, func(p *atomic.Int64) { debug.SetGCPercent(int(p.Load())) }, p)
	return p
}

// SetGCPercent is debug.SetGCPercent for a process that uses this package.
func SetGCPercent(p int) int {
	percent.Store(int64(p))
	return debug.SetGCPercent(p)
}
