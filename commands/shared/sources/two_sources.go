package sources

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// HelpOfTwo explains A and B to the user.
const HelpOfTwo = `A and B are each a snapshot or database file, a data directory (its member may be
running), a backup (REPO/NAME or REPO/latest), a repository for its newest state
(the end of its change log, or else its latest backup), an earlier state
(REPO/@REVISION or REPO/@TIME), or "live" for the live cluster.
To compare two revisions of one source, name it twice.`

// Names of the flags for the revisions of two sources.
const (
	RevisionOfA = "rev"
	revisionOfB = "to-rev"
)

// BindRevisionOfB defines the flag for the revision of B, and describes that of A.
func BindRevisionOfB(cmd *cobra.Command, to *int64) {
	cmd.Flags().Lookup(RevisionOfA).Usage = "read A at this revision (default the latest revision)"
	cmd.Flags().Int64Var(to, revisionOfB, 0, "read B at this revision (default the latest revision)")
}

// LiveOr returns the SOURCE that an argument names, "" for the live cluster.
func LiveOr(source string) string {
	if source == "live" {
		return ""
	}
	return source
}

// ErrorOf names the source in an error, and gives it its exit code for commands
// that compare sources: a damaged source has no verdict.
func ErrorOf(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, keyspace.ErrCompacted), errors.Is(err, keyspace.ErrFuture):
		return cli.Usage(withName(name, err))
	case errors.Is(err, cli.ErrUsage):
		return err
	}
	return cli.CannotTell(withName(name, err))
}

// Named returns the keys of a source whose errors name it.
func (k *Keyspace) Named() keyspace.Source {
	name := k.Name
	if k.Live != nil {
		name = "the live cluster"
	}
	return namedSource{k.Source, name}
}

type namedSource struct {
	keyspace.Source
	name string
}

// Unwrap lets [keyspace.Diff] recognize a file.
func (s namedSource) Unwrap() keyspace.Source { return s.Source }

// calleeError is an error of a callee, and not of the source.
type calleeError struct{ error }

func (e calleeError) Unwrap() error { return e.error }

// Each implements [keyspace.Source].
func (s namedSource) Each(ctx context.Context, r keyspace.Range, fn func(*keyspace.Record) error) (int64, error) {
	revision, err := s.Source.Each(ctx, r, func(rec *keyspace.Record) error {
		if err := fn(rec); err != nil {
			return calleeError{err}
		}
		return nil
	})
	if callee, ok := errors.AsType[calleeError](err); ok {
		return revision, callee.error
	}
	return revision, ErrorOf(s.name, err)
}

// NoteLogs notes which sources lack writes that are only in their write-ahead logs.
func NoteLogs(ctx context.Context, a *app.App, sources ...*Keyspace) {
	for _, s := range sources {
		if s.File != nil {
			NoteLog(ctx, a, s.File)
		}
	}
}

// Differences counts what a comparison has found.
type Differences struct{ Added, Removed, Changed int }

// Count counts one change.
func (d *Differences) Count(change string) {
	switch change {
	case ChangeAdded:
		d.Added++
	case ChangeRemoved:
		d.Removed++
	default:
		d.Changed++
	}
}

// Values of a change in JSON.
const (
	ChangeAdded   = "added"
	ChangeRemoved = "removed"
	ChangeChanged = "changed"
)

// Verdict returns an error if there are differences. Otherwise it says that there are none,
// and what was ignored.
func (d *Differences) Verdict(a *app.App, noun, ignored string) error {
	if d.Added+d.Removed+d.Changed == 0 {
		a.Note("no differences%s", ignored)
		return nil
	}
	return cli.Verdict(&cli.Difference{Summary: fmt.Sprintf("the sources differ: %s added, %d removed, %d changed", output.Count(d.Added, noun), d.Removed, d.Changed)})
}

// withName puts the name of a source before an error that does not begin with it.
func withName(name string, err error) error {
	if failed, ok := cli.Core(err).(*fs.PathError); ok && failed.Op == "stat" && failed.Path == name { //nolint:errorlint // only the outermost error
		return err
	}
	if about, ok := cli.Core(err).(*dbfile.FileError); ok && about.Path == name { //nolint:errorlint // only the outermost error
		return err
	}
	return fmt.Errorf("%s: %w", name, err)
}
