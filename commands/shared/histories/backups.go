package histories

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// readBackups adds the revisions of all backups of a repository, and of its log of changes. If the object has the
// same revision in two backups, those between them are skipped: they have no other revisions.
func (r *Reader) readBackups(ctx context.Context) error {
	repo := r.Source.Store
	found, err := r.ReadSelected(ctx, r.App, repo, r.Source.Cluster)
	if found == nil {
		return sources.Unreachable(err)
	}
	if err != nil {
		r.App.Warn("changes may be missing: %v", err)
		r.Unread++
	}
	all := found.Backups
	if err := repository.OneCluster(all); err != nil {
		return cli.Usage(repository.AdviseCluster(err, r.Source.Text))
	}
	usable := r.usable(found)
	backups := withoutLogged(slices.Clone(usable), found.Windows)
	if len(backups) == 0 {
		return cli.CannotTell(cmp.Or(r.Source.ExplainEmpty(ctx, r.App, nil), fmt.Errorf("%s has no usable backups", r.Source.Location)))
	}
	r.HasLog = len(found.Windows) > 0
	found.Windows = r.windowsOf(found)
	last, skipped := len(backups)-1, r.Unread
	newest := r.readBackup(ctx, backups[last]) // it decides what the resource is
	if last > 0 && ctx.Err() == nil {
		r.readBetween(ctx, backups, r.readBackup(ctx, backups[0]), newest)
	}
	for _, b := range usable { // the log needs one readable backup, which says what the resource is
		if r.Unread-skipped >= len(backups) && !slices.Contains(backups, b) && ctx.Err() == nil {
			backups = append(backups, b)
			r.readBackup(ctx, b)
		}
	}
	if err := r.readEarly(ctx, repo, found); err != nil {
		return err
	}
	if r.Unread-skipped >= len(backups) || !r.hasResource() {
		return cli.CannotTell(fmt.Errorf("no backup in %s could be read", r.Source.Location))
	}
	return errors.Join(r.readLogs(ctx, repo, found), context.Cause(ctx))
}

// usable returns the readable backups, except those that are known to have another history
// than the newest one, as after a restore.
func (r *Reader) usable(found *repository.Contents) (backups []*repository.Backup) {
	others := 0
	for _, b := range slices.Backward(found.Backups) {
		switch {
		case found.OtherHistory(b.ClusterID, b.Lineage) != "":
			others++
		case b.Problem != "":
			r.App.Warn("%s: %s", b.Name, b.Problem)
			r.Unread++
		default:
			backups = append(backups, b)
		}
	}
	slices.Reverse(backups)
	if others > 0 {
		r.App.Note("ignored %s with a different history", output.Count(others, "backup"))
	}
	return backups
}

// readBetween reads the backups between the first and the last one, in which the object has
// the revisions first and last.
func (r *Reader) readBetween(ctx context.Context, backups []*repository.Backup, first, last int64) {
	if len(backups) <= 2 || (first == last && first > 0) || ctx.Err() != nil {
		return
	}
	middle := len(backups) / 2
	revision := r.readBackup(ctx, backups[middle])
	r.readBetween(ctx, backups[:middle+1], first, revision)
	r.readBetween(ctx, backups[middle:], revision, last)
}

// readBackup adds the revisions of a backup. One that cannot be read is reported and
// counted, and the others are shown.
func (r *Reader) readBackup(ctx context.Context, b *repository.Backup) (last int64) {
	last, err := r.read(ctx, r.Source.SelectBackup(&b.Manifest))
	if lacksResource(err) {
		r.early = append(r.early, b)
		if r.earlyErr == nil {
			r.earlyErr = err
		}
		return 0
	}
	if err != nil && ctx.Err() == nil {
		r.App.Warn("%v", err)
		r.Unread++
	}
	return last
}

// readEarly rereads the backups that lacked the resource. If no other backup defines it, the
// log may: an archive can be older than Kubernetes, or than a custom resource.
func (r *Reader) readEarly(ctx context.Context, repo store.Store, found *repository.Contents) error {
	if len(r.early) > 0 && !r.hasResource() {
		if err := r.chooseInLogs(ctx, repo, found); err != nil {
			return err
		}
	}
	for _, b := range r.early {
		r.readBackup(ctx, b)
	}
	return nil
}
