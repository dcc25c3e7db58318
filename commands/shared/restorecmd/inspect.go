package restorecmd

import (
	"context"
	"errors"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// Inspect restores a pinned source to a temporary folder, without a bump. It calls look with the result and its keys,
// and then removes them.
func (f *Flags) Inspect(ctx context.Context, a *app.App, p *Pinned, look func(*restore.Restored, *keyspace.File) error) error {
	r, remove, err := f.try(ctx, a, p)
	if err != nil {
		return err
	}
	db, err := dbfile.OpenTemporary(ctx, r.DataDir, p.Source, remove)
	if err != nil {
		return err
	}
	return errors.Join(look(r, db.Keyspace(progress.Discard)), db.Close())
}
