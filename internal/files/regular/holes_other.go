//go:build !linux

package regular

import "os"

// NextData returns the given offset, because the holes of a sparse file are unknown.
func NextData(_ *os.File, from int64) int64 { return from }
