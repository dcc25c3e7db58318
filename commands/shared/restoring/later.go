package restoring

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// laterChanges is the part of a log that a restore of the latest backup leaves out.
type laterChanges struct {
	summary string
	last    int64  // revision
	source  string // selects the newest state that can be restored; "" if that is the backup
	upTo    int64  // if set, source is a backup, and the log is broken after this revision
	bare    bool   // SOURCE does not name a backup, not even latest
}

// findLaterChanges returns nil unless source selects the latest backup, and a log continues it.
func findLaterChanges(ctx context.Context, o *repository.Opened, source *sources.Source) *laterChanges {
	omitted := o.Omitted(ctx)
	if omitted == nil {
		return nil
	}
	l := &laterChanges{last: omitted.Archived, bare: source.Backup == ""}
	own, cluster := o.Manifest.LatestRevision(), source.In(o.Manifest.ClusterID)
	l.summary = fmt.Sprintf("this backup ends at revision %d, but the change log continues up to %s", own, changelog.Dated(omitted.Revision, omitted.Mark))
	switch {
	case omitted.Revision == own:
		l.summary = fmt.Sprintf("this backup ends at revision %d; the change log had reached revision %d, but cannot be restored", own, omitted.Archived)
	case omitted.Base != "":
		l.source, l.upTo = cluster.Named(omitted.Base).String(), omitted.Revision
	default:
		l.source = cluster.AtRevision(changelog.End).String()
	}
	return l
}

// confirm warns before the restore. It asks a person who has named only the repository, and may therefore expect its
// newest state. Scripts are not asked, so they keep working when a log is added to their repository.
func (l *laterChanges) confirm(a *app.App, o restoreOptions) error {
	if l == nil || o.plan {
		return nil
	}
	a.Warn("%s", l.summary)
	mayAsk := l.bare && l.source != "" && a.InTTY && a.OneTTY
	if !mayAsk || a.Confirm("restore the backup without the later changes?") == nil {
		return nil
	}
	return cli.Guard(hint.With(errors.New("nothing was restored, because the later changes would be missing"),
		"to restore only the backup, add --yes; for the newest state, run:%s", l.command(o)))
}

// warn follows the result, where it cannot scroll away.
func (l *laterChanges) warn(a *app.App, o restoreOptions) {
	switch {
	case l == nil:
	case l.source == "":
		a.Warn("this is NOT the newest state: %s; if the repository has a copy, restore from there", l.summary)
	case o.plan:
		a.Warn("this plan does NOT restore the newest state: %s; to include these changes, run:%s", l.summary, l.command(o))
	default:
		if !o.moveAside { // the data directory is no longer empty
			o.given = append(slices.Clone(o.given), "--move-aside")
		}
		a.Warn("this is NOT the newest state; to include the change log, run this before you start etcd:%s", l.command(o))
	}
}

// command returns the user's command for the end of the log, which has another derived token.
func (l *laterChanges) command(o restoreOptions) string {
	args := append([]string{"etcdkit", "snapshot", "restore", l.source}, o.given...)
	if l.upTo > 0 {
		args = append(args, fmt.Sprint("--to-revision=", l.upTo))
	}
	return hint.Command(slices.DeleteFunc(args, func(arg string) bool {
		return strings.HasPrefix(arg, "--initial-cluster-token=") && restore.IsToken(o.token)
	})...)
}

// warnBefore is for a command that shows its steps before it restores.
func (l *laterChanges) warnBefore(a *app.App) {
	switch {
	case l == nil:
	case l.source == "" || l.upTo > 0:
		a.Warn("this is NOT the newest state: %s; snapshot list shows what can be restored", l.summary)
	default:
		a.Warn("this is NOT the newest state: %s; to include these changes, restore %s", l.summary, l.source)
	}
}
