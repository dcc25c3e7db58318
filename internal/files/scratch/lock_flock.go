//go:build unix && !linux

package scratch

import "os"

func tryLock(f *os.File) error { return tryFlock(f) }

func unlock(f *os.File) { unlockFlock(f) }
