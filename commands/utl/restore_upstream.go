package utl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// upstreamRestore restores with upstream's order of checks and upstream's errors.
func upstreamRestore(ctx context.Context, t *tree, o restoreOptions, args []string) error {
	if len(args) != 1 {
		return badArgs("snapshot restore requires exactly one argument")
	}
	if (o.bump > 0) != o.compacted {
		return badArgs("--mark-compacted required if --revision-bump > 0")
	}
	if o.dataDir == "" {
		o.dataDir = o.name + ".etcd"
	}
	opts := o.common(t)
	opts.Bump = restore.Bump{By: o.bump, Compacted: o.compacted}
	src := &lazyFile{ctx: ctx, path: args[0]}
	r, err := restore.Run(ctx, restore.Source{Name: args[0], Reader: src}, opts)
	err = errors.Join(err, src.close())
	if err == nil {
		warnOfGaps(t, args[0], r.Report)
		return nil
	}
	return upstreamRestoreError(err, opts, src)
}

func upstreamRestoreError(err error, opts restore.Options, src *lazyFile) error {
	const trailer = 32
	switch {
	case errors.Is(err, restore.ErrWALDirExists) && opts.WALDir != "":
		return fmt.Errorf("wal-dir %q exists", opts.WALDir)
	case errors.Is(err, restore.ErrNotEmpty):
		return fmt.Errorf("data-dir %q not empty or could not be read", opts.DataDir)
	case src.opened && src.size < trailer:
		return fmt.Errorf("seek %s: invalid argument", src.path)
	case src.opened && !opts.SkipHashCheck && src.size%512 != trailer:
		return upstreamWords(restore.ErrNoTrailer)
	}
	return upstreamWords(err)
}

// lazyFile is a file that is opened on the first read, because upstream checks the
// target directory first.
type lazyFile struct {
	ctx    context.Context // belongs to the one restore
	path   string
	opened bool
	size   int64
	f      *os.File
	stop   func() bool // of openUntil
}

// File opens the file.
func (l *lazyFile) File() (*os.File, error) {
	f, stop, err := openUntil(l.ctx, l.path)
	if err != nil {
		return nil, err
	}
	l.f, l.stop = f, stop
	info, err := f.Stat()
	switch {
	case err != nil:
		return nil, err
	case info.IsDir():
		return nil, &fs.PathError{Op: "read", Path: l.path, Err: syscall.EISDIR}
	case info.Mode().IsRegular():
		l.opened, l.size = true, info.Size()
	}
	return f, nil
}

// Read only satisfies io.Reader: the restore calls File instead.
func (l *lazyFile) Read([]byte) (int, error) { return 0, os.ErrInvalid }

func (l *lazyFile) close() error {
	if l.f == nil {
		return nil
	}
	l.stop()
	return l.f.Close()
}
