package utl

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// openToJudge opens a file for a command that judges it. Its errors have exit codes:
// unreadable exits 4, damaged exits 3.
func (t *tree) openToJudge(ctx context.Context, path string) (*dbfile.File, error) {
	if t.upstream() {
		if err := upstreamCannotOpen(path); err != nil {
			return nil, err
		}
	}
	// A local database is checked as it is, whatever ETCDKIT_TRUST says about backups.
	kind, _ := sources.KindAt(path)
	isDatabase := kind.Has(sources.File|sources.DataDir) && sources.SnapshotOfManifest(path) == ""
	if !t.upstream() && (!isDatabase || t.source.FlagSet.Changed("trust")) {
		f, err := t.openSource(ctx, path)
		return f, sources.Unreachable(sources.Judged(err))
	}
	f, err := dbfile.Open(ctx, path, t.lockWait)
	if err != nil {
		return nil, t.judged(err)
	}
	return f, nil
}

func (t *tree) openSource(ctx context.Context, text string) (*dbfile.File, error) {
	source, err := t.source.Resolve(ctx, t.App, text, sources.Stored)
	if err != nil {
		return nil, err
	}
	f, _, err := t.source.OpenDatabase(ctx, t.App, source)
	return f, err
}

// bindSource lets a native command read backups, too. A rebuilt database has other pages and hashes, so it accepts no moment.
func (t *tree) bindSource(cmd *cobra.Command) {
	if t.upstream() {
		return
	}
	cmd.Use, cmd.Annotations = cmd.Name()+" SOURCE", app.ChangesNothing().Takes(app.ArgSource).ReadsStoredBytes()
	t.source.IgnoreLog = true
	t.source.Bind(cmd)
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

// exists returns an error if a file is missing. Only upstream checks this first.
func (t *tree) exists(path string) error {
	if !t.upstream() {
		return nil
	}
	_, err := os.Stat(path)
	return err
}

// judged gives an error about a file its exit code, or upstream's words.
func (t *tree) judged(err error) error {
	if t.upstream() {
		return upstreamWords(err)
	}
	return sources.Judged(err)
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
