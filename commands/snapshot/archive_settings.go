package snapshot

import (
	"context"
	"errors"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
)

// lastRestartPause is the longest time between two attempts to start with new settings.
const lastRestartPause = 10 * time.Second

// followSettings starts a run again whenever the settings of its repository or its context have changed. err is the result of the first run.
// Later ones are retried unless a guard refuses them, because there may be no supervisor.
func (f *archiveFlags) followSettings(ctx context.Context, a *app.App, err error) error {
	if !errors.Is(err, archiver.ErrOutdated) {
		return err
	}
	pause, reported := time.Duration(0), ""
	for {
		switch isOutdated := errors.Is(err, archiver.ErrOutdated); {
		case isOutdated && ctx.Err() != nil:
			a.Note("the settings of %s have changed, so the last changes are left for the next run", f.Target)
			return nil
		case isOutdated:
			a.Note("the settings of %s have changed; continuing with the new ones", f.Target)
			pause, reported = 0, ""
		case err == nil, ctx.Err() != nil, isRefusal(err):
			return err
		default:
			if err.Error() != reported {
				reported = err.Error()
				a.Warn("new changes are not archived: %s; retrying", reported)
			}
			pause = min(pause+time.Second, lastRestartPause)
			if sleep.For(ctx, pause) != nil {
				return err
			}
		}
		err = f.archive(ctx, a, f.settings.Adopt())
	}
}

// isRefusal reports whether a run has ended for a cause that only the user can remove.
func isRefusal(err error) bool {
	return errors.Is(err, cli.ErrGuard) || errors.Is(err, snapshot.ErrClearText) || errors.Is(err, snapshot.ErrNotLocked)
}

// watchSettings makes a run notice new settings. A single run keeps the settings of its start.
func (f *archiveFlags) watchSettings(a *app.App, located *sources.Repo, opts *archiver.Options) {
	if f.Once {
		return
	}
	if f.settings == nil {
		f.settings = f.Watch(a, f.Target, located)
	}
	opts.IsOutdated, opts.IsMoved = f.settings.HasChanged, f.settings.IsMoved
}
