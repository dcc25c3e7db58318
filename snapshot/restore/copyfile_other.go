//go:build !linux

package restore

import (
	"errors"
	"os"
)

// reserveBlocks does nothing: the system allocates disk space when it needs it.
func reserveBlocks(*os.File, int64, int64) {}

// releaseBlocks does nothing: the file keeps its disk space until it is deleted.
func releaseBlocks(*os.File, int64, int64) {}

// cloneFile is not supported on this system.
func cloneFile(_, _ *os.File) error { return errors.ErrUnsupported }
