package utl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// laterChanges is the part of a log that a restore of the latest backup leaves out.
type laterChanges struct {
	summary string
	last    int64  // revision
	source  string // selects the end of the log
	bare    bool   // SOURCE does not name a backup, not even latest
}

// findLaterChanges returns nil unless source selects the latest backup, and a log continues it.
func findLaterChanges(ctx context.Context, o *repository.Opened, source string) *laterChanges {
	end, mark := o.LaterChanges(ctx)
	if end == 0 {
		return nil
	}
	return &laterChanges{
		summary: fmt.Sprintf("this backup ends at revision %d, but the change log continues up to %s",
			o.Manifest.LatestRevision(), archive.Dated(end, mark)),
		last:   end,
		source: o.Repository(source) + o.Manifest.ClusterID + "/@end",
		bare:   repository.ParsePlace(source).Name == "",
	}
}

// confirm warns before the restore. It asks a person who has named only the repository, and may therefore expect its
// newest state. Scripts are not asked, so they keep working when a log is added to their repository.
func (l *laterChanges) confirm(t *tree, o restoreOptions) error {
	if l == nil || o.plan {
		return nil
	}
	t.Warn("%s", l.summary)
	if !l.bare || !t.InTTY || !t.OneTTY || t.Confirm("restore the backup without the later changes?") == nil {
		return nil
	}
	return cli.Guard(hint.With(errors.New("nothing was restored, because the later changes would be missing"),
		"to restore only the backup, add --yes; for the newest state, run:%s", l.command(o)))
}

// warn follows the result, where it cannot scroll away.
func (l *laterChanges) warn(t *tree, o restoreOptions) {
	switch {
	case l == nil:
	case o.plan:
		t.Warn("this plan does NOT restore the newest state: %s; to include these changes, run:%s", l.summary, l.command(o))
	default:
		if !o.moveAside { // the data directory is no longer empty
			o.given = append(slices.Clone(o.given), "--move-aside")
		}
		t.Warn("this is NOT the newest state; to include the change log, run this before you start etcd:%s", l.command(o))
	}
}

// command returns the user's command for the end of the log, which has another derived token.
func (l *laterChanges) command(o restoreOptions) string {
	args := append([]string{"etcdkit", "snapshot", "restore", l.source}, o.given...)
	return hint.Command(slices.DeleteFunc(args, func(arg string) bool {
		return strings.HasPrefix(arg, "--initial-cluster-token=") && restore.IsToken(o.token)
	})...)
}
