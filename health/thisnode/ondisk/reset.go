package ondisk

import (
	"context"
	"os"
	"time"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// LeftBehind is the data that etcd had until "kubeadm upgrade" reset its data directory. In the zero value, there is none.
type LeftBehind struct {
	distro.BeforeUpgrade
	Revision, PresentRevision int64
}

// upgradeTime is how long etcd can go on writing after kubeadm has replaced its manifest.
const upgradeTime = 10 * time.Minute

// FindLeftBehind returns the former data directory, if etcd has used it until an upgrade and it is ahead of the present one.
// After a rejoin or a restore by etcdkit, it is behind. served is the revision of a running member, or 0.
func (f Files) FindLeftBehind(ctx context.Context, served int64) LeftBehind {
	before, isFound := f.ResetByUpgrade(f.Root)
	if !isFound {
		return LeftBehind{}
	}
	former := datadir.At(f.Root.Path(before.DataDir))
	db, err := os.Stat(former.Database())
	if err != nil || db.ModTime().Sub(before.Replaced) > upgradeTime || datadir.IsInUse(former.Database()) {
		return LeftBehind{}
	}
	left, isKnown := LeftBehind{BeforeUpgrade: before, PresentRevision: served}, true
	if served == 0 {
		left.PresentRevision, isKnown = revisionIn(ctx, f.data())
	}
	left.Revision, _ = revisionIn(ctx, former)
	if !isKnown || left.Revision <= left.PresentRevision {
		return LeftBehind{}
	}
	return left
}

// revisionIn returns 0 for a directory in which etcd has stored nothing.
func revisionIn(ctx context.Context, dir datadir.Dir) (revision int64, isKnown bool) {
	_, isNew := stateOf(ctx, dir.Database())
	if isNew {
		return 0, true
	}
	dir.ReadDatabase(func(damaged *mvccdb.DamagedFile) {
		if len(damaged.Trees) > 0 {
			at, err := positionOf(ctx, damaged.Trees[0])
			revision, isKnown = at.Revision, err == nil
		}
	})
	return revision, isKnown
}
