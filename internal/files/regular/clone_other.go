//go:build !linux

package regular

import (
	"errors"
	"fmt"
	"os"
)

// Clone returns an error, because only Linux can share blocks between files here.
func Clone(f *os.File) (*os.File, error) {
	return nil, fmt.Errorf("copy %s: %w", f.Name(), errors.ErrUnsupported)
}
