package sources

import (
	"context"
	"errors"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/damage"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// ShowIntact calls show, which opens a SOURCE with these flags and prints a part of it. If damage makes show fail,
// it is called again with what a rescue recovers, and the first error is returned.
func (f *Flags) ShowIntact(ctx context.Context, a *app.App, source string, show func() error) (err error) {
	damaged := show()
	if !damage.Causes(damaged, source) {
		return damaged
	}
	damaged = damage.Explain(ctx, a, damaged, rescue.Source{Path: source})
	if damage.InUse(source) {
		return damaged
	}
	r, err := rescue.Run(ctx, []rescue.Source{{Path: source}}, rescue.Options{Scratch: f.Scratch})
	if err != nil {
		return errors.Join(damaged, err)
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	switch r.Result {
	case rescue.Nothing:
		return damaged
	case rescue.Complete:
		a.Warn("%s is damaged; showing its last state, revision %d, which was rebuilt with the WAL", source, r.Revision)
	case rescue.Earlier:
		a.Warn("%s is damaged; showing revision %d; later writes may be missing", source, r.Revision)
	default:
		a.Warn("%s is damaged; showing what is intact: keys may be missing, outdated or back from deletion; lost revisions: %s", source, damage.Ranges(r.LostRevisions))
	}
	f.rescued = r
	defer func() { f.rescued = nil }()
	if err := show(); err != nil && ctx.Err() == nil {
		a.Warn("%v", err)
	}
	return damaged
}

// openRescued opens the result of the rescue in ShowIntact.
func (f *Flags) openRescued(ctx context.Context, source string) (*dbfile.File, time.Time, error) {
	db, err := dbfile.Open(ctx, f.rescued.Path(), f.Wait)
	if err == nil {
		db.Path = source
	}
	return db, time.Time{}, err
}
