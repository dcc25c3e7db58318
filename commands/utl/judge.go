package utl

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/etcdkit/etcdkit/commands/internal/damage"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/rescue"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// openToJudge opens a file for a command that judges it. Its errors have exit codes:
// unreadable exits 4, damaged exits 3.
func (t *tree) openToJudge(ctx context.Context, path string) (*dbfile.File, error) {
	if t.upstream() {
		if err := upstreamCannotOpen(path); err != nil {
			return nil, err
		}
	}
	f, err := dbfile.Open(ctx, path, t.lockWait)
	if err != nil {
		return nil, t.judged(err)
	}
	return f, nil
}

// upstreamCannotOpen returns upstream's errors for files that are too short and for
// directories, which upstream does not support.
func upstreamCannotOpen(path string) error {
	const twoPages = 2 * 4096
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return err
	case info.IsDir():
		return errInvalidDatabase
	case info.Size() == 0:
		return fmt.Errorf("write %s: bad file descriptor", path)
	}
	b := make([]byte, 4)
	f, err := regular.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.ReadAt(b, 16); err == nil && info.Size() < twoPages && binary.NativeEndian.Uint32(b) == 0xED0CDAED {
		return fmt.Errorf("file size too small %d", info.Size())
	}
	return nil
}

// errInvalidDatabase is upstream's error for a file that is not a database.
var errInvalidDatabase = errors.New("invalid database")

// exists returns an error if a file is missing. Upstream checks this first; etcdkit only refuses a moment here.
func (t *tree) exists(path string) error {
	if !t.upstream() {
		return RefuseMoment(t.App, path)
	}
	_, err := os.Stat(path)
	return err
}

// judged gives an error about a file its exit code, or upstream's words.
func (t *tree) judged(err error) error {
	if t.upstream() {
		return upstreamWords(err)
	}
	return Judged(err)
}

// Judged gives an error about a database file its exit code, for commands that
// judge the file.
func Judged(err error) error {
	place, cannotRead := errors.AsType[*fs.PathError](err)
	switch {
	case cannotRead && place.Path == "/dev/stdout": // the name of standard output on every system
		return err
	case verify.IsDamage(err):
		return cli.Verdict(err)
	case errors.Is(err, dbfile.ErrLocked), verify.IsUnknownFormat(err), cannotRead:
		return cli.CannotTell(err)
	}
	return err
}

// upstreamWords returns the error that upstream's programs print in the same case,
// unless they crash.
func upstreamWords(err error) error {
	if sum, ok := errors.AsType[*restore.ChecksumError](err); ok {
		return fmt.Errorf("expected sha256 %v, got %v", sum.Want, sum.Got)
	}
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		return path
	}
	switch {
	case errors.Is(err, restore.ErrNoTrailer):
		return errors.New("snapshot missing hash but --skip-hash-check=false")
	case errors.Is(err, mvccdb.ErrNotDatabase):
		return errInvalidDatabase
	}
	return err
}

// warnOfGaps warns of a database that etcd can use, but did not write this way.
func warnOfGaps(t *tree, name string, r *mvccdb.Report) {
	if len(r.Warnings) > 0 {
		t.Warn("%s may have lost records, although etcd can use it: %v; to recover them from the WAL or a backup, run:%s",
			name, r.Warnings[0], damage.Command(rescue.Source{Path: name}))
	}
}
