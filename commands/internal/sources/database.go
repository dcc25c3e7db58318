package sources

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/utl"
	"github.com/etcdkit/etcdkit/internal/progress"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// Database holds the settings of commands that read one SOURCE.
type Database struct {
	App *app.App
	Flags
}

// Bind defines the flags.
func (d *Database) Bind(cmd *cobra.Command) {
	d.Flags.Bind(cmd)
	d.BindTimeout(cmd)
}

// With opens the file, calls fn with it and a progress meter, and closes both.
func (d *Database) With(ctx context.Context, path string, fn func(f *dbfile.File, update progress.Func) error) (err error) {
	f, _, err := d.OpenDatabase(ctx, d.App, path)
	if err != nil {
		return Unreachable(utl.Judged(err))
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	update, done := d.meter("reading " + f.Path)
	err = fn(f, update)
	done()
	if err == nil {
		utl.NoteLog(ctx, d.App, f)
	}
	return utl.Judged(app.Unread(err))
}

// meter returns a progress meter, and what to call at the end.
func (d *Database) meter(job string) (update progress.Func, done func()) {
	if d.App.Global.Quiet {
		return progress.Discard, func() {}
	}
	m := progress.To(d.App.Err, d.App.Redraws(), d.App.Now, job)
	return m.Update, m.Done
}
