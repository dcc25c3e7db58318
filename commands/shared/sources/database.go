package sources

import (
	"context"
	"errors"
	"sync"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// Database holds the settings of commands that read one SOURCE.
type Database struct {
	App *app.App
	Flags
	// WALDir is the WAL of a data directory that has it elsewhere. The command that sets it reports on that WAL itself.
	WALDir string
	// EndProgress erases the progress of With for good. A function that prints while it reads calls it first.
	EndProgress func()
}

// Bind defines the flags.
func (d *Database) Bind(cmd *cobra.Command) {
	d.Flags.Bind(cmd)
	d.BindTimeout(cmd)
}

// With opens the file, calls fn with it and a progress meter, and closes both.
func (d *Database) With(ctx context.Context, text string, fn func(f *dbfile.File, update progress.Func) error) (err error) {
	source, err := d.Resolve(ctx, d.App, text, Databases)
	if err != nil {
		return Unreachable(Judged(err))
	}
	f, _, err := d.OpenDatabase(ctx, d.App, source)
	if err != nil {
		return Unreachable(Judged(err))
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	update, done := Meter(d.App, "reading "+f.Path)
	var mu sync.Mutex
	d.EndProgress = sync.OnceFunc(func() {
		mu.Lock()
		defer mu.Unlock()
		update = progress.Discard
		done()
	})
	err = fn(f, func(read, total int64) {
		mu.Lock()
		defer mu.Unlock()
		update(read, total)
	})
	d.EndProgress()
	if err == nil && d.WALDir == "" {
		NoteLog(ctx, d.App, f)
	}
	return Judged(app.Unread(err))
}

// Meter returns a progress meter, and what to call at the end.
func Meter(a *app.App, job string) (update progress.Func, done func()) {
	if a.Global.Quiet {
		return progress.Discard, func() {}
	}
	m := progress.To(a.Err, a.Redraws(), a.Now, job)
	return m.Update, m.Done
}
