package repository

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// CheckOrphans returns ErrBase if a log is newer than the latest backup of its cluster, and has lost all backups of its
// lineage. An earlier history then looks like the newest one. Any other error means that such a log could not be read.
func (l *Listing) CheckOrphans(ctx context.Context, all []*Backup) (err error) {
	for _, cluster := range slices.Sorted(maps.Keys(l.Logs)) {
		err = errors.Join(err, l.View(cluster, all).checkOrphans(ctx))
	}
	return err
}

func (v *View) checkOrphans(ctx context.Context) error {
	if err := v.Load(ctx, func() timeline.Need { return v.Timeline.NeedForOrphans() }); err != nil {
		return err
	}
	return v.describeOrphans()
}

// describeOrphans names a certain orphan if there is one, else a log that could not be read.
func (v *View) describeOrphans() (unread error) {
	for _, log := range v.Timeline.Orphans() {
		latest := ShortID(v.Timeline.Latest(false).Name)
		if m := log.Final; m != nil {
			return fmt.Errorf("%w: the change log up to %s is newer than backup %s, but its lineage %s has no usable backup",
				ErrBase, changelog.Dated(m.Last, markOf(m.Mark)), latest, m.Lineage)
		}
		unread = fmt.Errorf("check whether a change log is newer than backup %s: %w", latest, log.Cause)
	}
	return unread
}

// EarlierOrphans describes each log of an earlier history that has lost all its backups. logs are listings by cluster.
func EarlierOrphans(logs map[string][]store.Object, all []*Backup) (lines []string) {
	for _, cluster := range slices.Sorted(maps.Keys(logs)) {
		t := (&Listing{Logs: logs}).View(cluster, all).Timeline
		for _, lineage := range t.EarlierOrphans() {
			lines = append(lines, fmt.Sprintf("the change log of an earlier history up to revision %d cannot be restored, because all its backups are missing; "+
				"if you have deleted them, delete this change log with snapshot prune --lineage %s --keep-last 1", t.LogOf(lineage).Last, lineage))
		}
	}
	return lines
}

// LostBases describes each damaged or missing backup without which a part of the log cannot be restored.
func (c *Contents) LostBases() (lines []string) {
	for _, cluster := range Clusters(c.Backups) {
		v := c.view(cluster)
		windows := v.factsOfWindows(c.Windows)
		for _, b := range v.all {
			if v.Timeline.IsLostBase(v.Facts(b), windows) {
				lines = append(lines, "a part of the change log cannot be restored, because its base is unusable: "+b.fault())
			}
		}
	}
	if len(lines) == 0 && c.orphans != nil {
		return []string{c.orphans.Error()}
	}
	return append(lines, EarlierOrphans(c.logs, c.Backups)...)
}

// DamagedBases returns the damaged or unreadable backups that an archiver may have saved, or that a part of the log needs.
func (l *Listing) DamagedBases(all []*Backup, windows []changelog.Window) (damaged []*Backup) {
	for _, cluster := range Clusters(all) {
		v := l.View(cluster, all)
		own := v.factsOfWindows(windows)
		for _, b := range v.Timeline.Backups {
			mayBeBase := b.FromArchiver || (!b.Known && len(l.Logs[cluster]) > 0)
			if (mayBeBase && b.IsDamaged()) || v.Timeline.IsLostBase(b, own) {
				damaged = append(damaged, v.Backup(b))
			}
		}
	}
	return damaged
}

// FirstFailure returns the first error of reading segments, or nil. It ignores a segment that is not trusted, because anyone may
// have stored that.
func FirstFailure(unread []error) error {
	for _, err := range unread {
		if !errors.Is(err, ErrUntrusted) {
			return err
		}
	}
	return nil
}
