package sources

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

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

// WarnOfGaps warns of a database that etcd can use, but did not write this way.
func WarnOfGaps(a *app.App, name string, r *mvccdb.Report) {
	if len(r.Warnings) > 0 {
		a.Warn("%s may have lost records, although etcd can use it: %v; to recover them from the WAL or a backup, run:%s",
			name, r.Warnings[0], ondisk.RescueCommand(rescue.Source{Path: name}))
	}
}

// Verdict returns an error if a file is damaged or its integrity is unknown.
func Verdict(s *dbfile.FileStatus) error {
	switch s.Integrity {
	case dbfile.Broken:
		return cli.Verdict(hint.With(fmt.Errorf("%s: %s", s.Path, s.Reason), "do not restore it; use another backup or member"))
	case dbfile.Unknown:
		return cli.CannotTell(fmt.Errorf("%s: integrity unknown: %s", s.Path, s.Reason))
	}
	return nil
}

// NoteLog notes that the database of a data directory lacks writes that only the
// write-ahead log holds.
func NoteLog(ctx context.Context, a *app.App, f *dbfile.File) {
	missing, err := f.Unapplied(ctx)
	switch {
	case err != nil:
		a.Note("newer writes may be missing from this database, because the write-ahead log could not be read: %v", err)
	case missing > 0:
		a.Note("this database lacks %s of the write-ahead log; a restore from %s applies the whole WAL", output.Count(int(missing), "entry"), f.DataDir)
	}
}
