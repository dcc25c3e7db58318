package timeline

import (
	"slices"
	"time"
)

// Orphans returns the logs that have lost all their backups, and that are newer than the latest one or cannot be read. An earlier
// history then looks like the newest one.
func (t *Timeline) Orphans() []*Log {
	return slices.DeleteFunc(t.mayBeOrphans(), func(log *Log) bool {
		if log.Unread {
			return log.Forged // anyone may have stored it
		}
		return log.Final == nil || !log.Final.Mark.At.After(t.Latest(false).Created) // the times of objects change if they are copied
	})
}

// mayBeOrphans returns the logs without a backup that were stored after the latest one, unless this calls them apart.
// It compares whole seconds, because a store may omit fractions.
func (t *Timeline) mayBeOrphans() []*Log {
	latest := t.Latest(false)
	if latest == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.facts.Logs), func(log *Log) bool {
		return log.Stored.Before(latest.Created.Truncate(time.Second)) ||
			slices.ContainsFunc(latest.Apart, func(name string) bool { return Tag(name) == log.Tag }) ||
			slices.ContainsFunc(t.Backups, func(b *Backup) bool { return b.log() == log })
	})
}

// EarlierOrphans returns the lineages that a backup calls apart, and of which only the log is left.
func (t *Timeline) EarlierOrphans() (lineages []string) {
	seen := make(map[string]bool)
	for _, b := range t.Backups {
		for _, name := range b.Apart {
			if !seen[name] && t.LogOf(name) != nil && !t.MayHave(name) {
				lineages = append(lineages, name)
			}
			seen[name] = true
		}
	}
	return lineages
}

// MayHave reports whether a backup belongs to a lineage, or has a manifest that is too damaged to show that.
func (t *Timeline) MayHave(lineage string) bool {
	return slices.ContainsFunc(t.Backups, func(b *Backup) bool {
		isBaseWithoutLineage := b.FromArchiver && b.Lineage == ""
		return b.Lineage == lineage || !b.Known || isBaseWithoutLineage
	})
}
