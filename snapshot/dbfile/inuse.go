package dbfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// OpenInUse is Open for a file that a running etcd may use. In this case, it reads a
// copy. If the filesystem cannot share blocks between files, it makes the copy in the
// folder temp ("" is the system's folder for temporary files), and again until the
// member has written nothing meanwhile. After the given time, it returns ErrLocked.
func OpenInUse(ctx context.Context, path, temp string, wait time.Duration) (*File, error) {
	f, err := openHandle(path)
	if err != nil {
		return nil, err
	}
	if held, _ := mvccdb.IsHeldAlone(f.Handle); held { // a filesystem without locks holds none
		original := f.Handle
		if err := errors.Join(f.copyInUse(ctx, temp, wait), original.Close()); err != nil {
			return nil, err
		}
	}
	if err := f.read(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// copyInUse replaces the handle of f by that of a copy.
func (f *File) copyInUse(ctx context.Context, temp string, wait time.Duration) error {
	if clone, err := regular.Clone(f.Handle); err == nil {
		f.Handle = clone
		return nil
	}
	if wait > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, wait, ErrLocked)
		defer cancel()
	}
	for {
		copied, err := f.copyOnce(ctx, temp)
		if copied != nil {
			f.Handle, f.temp = copied.File, copied
		}
		if copied != nil || err != nil {
			return err
		}
		if errors.Is(context.Cause(ctx), ErrLocked) {
			return hint.With(&FileError{f.Path, fmt.Errorf("%w by a running etcd, which writes faster than the file can be copied", ErrLocked)},
				"read the live cluster or a snapshot of it instead; --timeout sets how long to try")
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
}

// copyOnce returns a copy, or nil if the member has changed the file meanwhile. bbolt
// overwrites a page only after two transactions without it, and every transaction
// changes a meta page. A copy during which no meta page changed is therefore complete.
func (f *File) copyOnce(ctx context.Context, temp string) (_ *scratch.File, err error) {
	info, err := f.Handle.Stat()
	if err != nil {
		return nil, err
	}
	if err := freespace.Require(ctx, temp, info.Size(), "--scratch"); err != nil {
		return nil, err
	}
	db, err := mvccdb.Open(f.Handle, info.Size())
	if err != nil {
		return nil, &FileError{f.Path, err}
	}
	file, err := scratch.NewFile(ctx, temp, "etcdkit-copy-")
	if err != nil {
		return nil, fmt.Errorf("copy %s: %w", f.Path, err)
	}
	from := io.NewSectionReader(f.Handle, 0, info.Size())
	for err == nil && ctx.Err() == nil {
		_, err = io.CopyN(file, from, 16<<20)
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	now, statErr := f.Handle.Stat()
	if err := errors.Join(err, statErr); err != nil {
		return nil, errors.Join(fmt.Errorf("copy %s: %w", f.Path, err), file.Close())
	}
	if changed, err := db.Refresh(now.Size()); changed || err != nil || ctx.Err() != nil {
		return nil, file.Close()
	}
	return file, nil
}
