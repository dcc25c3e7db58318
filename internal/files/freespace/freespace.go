// Package freespace returns the free space of a filesystem, and an error if
// something would not fit. Its [Reserve] leaves a running etcd the space that it needs.
package freespace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// ErrTooLittle means that a filesystem has less free space than is needed.
var ErrTooLittle = errors.New("not enough free space")

// Lacks reports whether a folder has less free space than is needed, and how much it has. If the free
// space is unknown, Lacks returns false.
func Lacks(dir string, need uint64) (free uint64, lacks bool) {
	free, err := Of(dir)
	return free, err == nil && free < need
}

// Require returns an error if a folder has less free space than is needed, besides the reserve. An empty dir is
// the system's folder for temporary files. The hint names the flag that chooses the folder.
func Require(ctx context.Context, dir string, need int64, flag string) error {
	dir = cmp.Or(dir, os.TempDir())
	if err := Keep(ctx, dir, need); err != nil {
		return SuggestFlag(err, flag)
	}
	free, lacks := Lacks(dir, uint64(max(need, 0)))
	if !lacks {
		return nil
	}
	return SuggestFlag(fmt.Errorf("%w: %s has %d MiB free, but %d MiB are needed", ErrTooLittle, dir, free>>20, (need-1)>>20+1), flag)
}

// SuggestFlag replaces the hint of an ErrTooLittle by the flag that selects another folder. It returns other errors unchanged.
func SuggestFlag(err error, flag string) error {
	if !errors.Is(err, ErrTooLittle) {
		return err
	}
	return hint.Replace(err, "free some space, or choose another directory with %s", flag)
}
