// Package freespace decides whether a write has room. Its [Reserve] leaves a running etcd the space that it needs.
//
// ext4 reserves some blocks for root. They count for whatever root writes, except backups ([ForBackup]): those only
// grow, and would take the room of a recovery. For what etcd writes, they count only if etcd runs as root.
package freespace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/etcdkit/etcdkit/internal/hint"
)

var (
	// ErrTooLittle means that a filesystem has less free space than is needed.
	ErrTooLittle = errors.New("not enough free space")
	// ErrUnknown means that a filesystem has no size, as ramfs and some network filesystems.
	ErrUnknown = errors.New("the filesystem does not report its size")
)

// User is who writes to a filesystem.
type User int

// The users, by the room that they have.
const (
	Nobody User = iota
	Ordinary
	Root
)

// UserOf returns the user with this ID.
func UserOf(uid int) User {
	if uid == 0 {
		return Root
	}
	return Ordinary
}

// Space is the size of a filesystem, in bytes.
type Space struct {
	Total    int64
	Free     int64 // for every user
	OnlyRoot int64 // free besides that, but reserved for root
}

// For returns how many bytes a user can still write.
func (s Space) For(u User) int64 {
	if u == Root {
		return s.Free + s.OnlyRoot
	}
	return s.Free
}

// Of returns how many bytes a user can still write below dir.
func Of(dir string, u User) (int64, error) {
	s, err := measure(dir)
	return s.For(u), err
}

func measure(dir string) (Space, error) {
	s, err := stat(dir)
	if err == nil && s.Total == 0 {
		return Space{}, ErrUnknown
	}
	return s, err
}

type (
	backupKey      struct{}
	noEstimatesKey struct{}
)

// ForBackup returns a context whose writers do not take the blocks that are reserved for root.
func ForBackup(ctx context.Context) context.Context {
	return context.WithValue(ctx, backupKey{}, true)
}

// WithoutEstimates returns a context in which Check accepts every size, so that only a failed write ends the work.
func WithoutEstimates(ctx context.Context) context.Context {
	return context.WithValue(ctx, noEstimatesKey{}, true)
}

// Lacks reports whether this process can write less to a folder than is needed, and how much it can write. If the free
// space is unknown, Lacks returns false.
func Lacks(dir string, need int64) (free int64, lacks bool) {
	free, err := Of(dir, UserOf(os.Geteuid()))
	return free, err == nil && free < need
}

// Check returns an error if a folder has less free space than is needed, besides the reserve.
func Check(ctx context.Context, dir string, need int64) error {
	if free, lacks := Lacks(dir, need); lacks && ctx.Value(noEstimatesKey{}) == nil {
		return fmt.Errorf("%w: %s has %d MiB free, but %d MiB are needed", ErrTooLittle, shown(dir), free>>20, (need-1)>>20+1)
	}
	return Keep(ctx, dir, need)
}

// Require is Check for a folder that a flag chooses. An empty dir is the system's folder for temporary files.
func Require(ctx context.Context, dir string, need int64, flag string) error {
	return SuggestFlag(Check(ctx, cmp.Or(dir, os.TempDir()), need), flag)
}

// SuggestFlag replaces the hint of an ErrTooLittle by the flag that selects another folder. It returns other errors unchanged.
func SuggestFlag(err error, flag string) error {
	if !errors.Is(err, ErrTooLittle) {
		return err
	}
	return hint.Replace(err, "free some space, or choose another directory with %s", flag)
}
