package retention

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// ErrWholeLog means that a log without backups was not deleted.
var ErrWholeLog = errors.New("refusing to delete the whole change log")

// cutOrphanedLog plans to delete the log of the selected lineage, which has no backup, if there is such a log.
// A copy of a base would make this log usable again, so deleting it requires Force and a newer backup.
func (d *decider) cutOrphanedLog(ctx context.Context) error {
	cluster := d.cluster
	log := d.view.Timeline.LogOf(d.Lineage)
	if log == nil {
		return nil
	}
	all, err := repository.List(ctx, d.Repo, cluster) // the first listing may have lacked the base
	if err != nil {
		return err
	}
	refuse := func(reason string) error {
		return fmt.Errorf("%w of lineage %s: %s", ErrWholeLog, d.Lineage, reason)
	}
	idle := (&changelog.Log{Repository: d.Repo, ClusterID: cluster, Lineage: d.Lineage}).LastIdle(ctx)
	isNewerThan := func(t time.Time) bool {
		return log.Stored.After(t) || (idle != nil && idle.To.After(t))
	}
	t := d.View(cluster, all).Timeline
	switch latest := t.Latest(false); {
	case t.MayHave(d.Lineage):
		return hint.With(refuse("a backup may still need it"), "look for damaged backups with snapshot list")
	case d.hasDataOutside(all, cluster):
		return hint.With(refuse("a backup without a manifest may be its base"), "put the manifest back, or wait until a prune without --lineage has removed this leftover")
	case d.Log > 0 && isNewerThan(d.now.Add(-d.Log)):
		return hint.With(refuse("--keep-log keeps it"), "set a shorter --keep-log")
	case latest == nil || isNewerThan(latest.Created):
		return hint.With(refuse("it is newer than all good backups"), "save a backup first")
	case !d.Force && !d.DryRun:
		return hint.With(refuse("this requires --force"), "the change log has no backup; if you no longer need it, run:%s", d.forcedCommand(d.Repo, cluster))
	}
	d.cuts = []timeline.Cut{{Lineage: d.Lineage, Before: log.Last + 1}}
	if lost := t.Losses(&timeline.Plan{Cuts: d.cuts}, nil, d.now); len(lost) > 0 {
		return refuseLoss(&lost[0])
	}
	return nil
}

// hasDataOutside reports whether a cluster has the data of a backup that is not among some.
func (d *decider) hasDataOutside(some []*repository.Backup, cluster string) bool {
	for key := range d.Data {
		if strings.HasPrefix(key, cluster+"/") && !slices.ContainsFunc(some, func(b *repository.Backup) bool { return b.Key(b.Data) == key }) {
			return true
		}
	}
	return false
}
