package repository

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// ErrEmptied means that the newest state is an empty database, although an earlier lineage has data.
var ErrEmptied = errors.New("the newest state is empty or nearly empty")

// lockRevisions is the revision up to which an archived cluster counts as empty. Each run of the archiver writes and deletes its
// lock, and the manifests do not say which keys were written.
const lockRevisions = 10

// SetbackError describes an earlier history that reached a higher revision than the newest one. Members that lose
// their disks start empty with the same cluster ID, and the next backup makes this state the latest.
type SetbackError struct {
	latest, earlier   *Backup  // the last good backup of each history
	revision, reached int64    // where each history ends, including its log
	restorable        int64    // the last revision of the earlier history before a missing segment or a fork
	lineages          []string // that --supersede must name
}

func (s *SetbackError) Error() string {
	return fmt.Sprintf("the cluster may have lost data: its newest history ends at revision %d, %s", s.revision, s.contrast())
}

// rivals returns the lineages that have another history, and that no operator has declared as superseded.
func (m *Manifest) rivals() []string {
	return slices.DeleteFunc(slices.Clone(m.Apart), func(lineage string) bool { return slices.Contains(m.Supersedes, lineage) })
}

// CheckSetback returns a *SetbackError if an earlier history is ahead of the latest backup. It reads
// backups only down to the last one of each earlier history.
func (l *Listing) CheckSetback(ctx context.Context, latest *Backup) error {
	rivals, ends := latest.rivals(), archive.NewListedEnds(latest.ClusterID, l.Logs[latest.ClusterID])
	furthest := ends.HighestExcept(latest.Supersedes)
	logIsAhead := furthest > max(latest.LatestRevision(), ends.Of(latest.Lineage))
	if len(rivals) == 0 && !logIsAhead {
		return nil
	}
	l = l.Of(latest.ClusterID)
	all, err := l.Newest(ctx, FirstBatch, func(all []*Backup) bool {
		if logIsAhead && !slices.ContainsFunc(all, func(b *Backup) bool { return b.Good() && ends.Of(b.Lineage) == furthest }) {
			return false
		}
		return !slices.ContainsFunc(rivals, func(lineage string) bool {
			return !slices.ContainsFunc(all, func(b *Backup) bool { return b.Good() && (b.Lineage == lineage || slices.Contains(b.Joined, lineage)) })
		})
	})
	if err != nil {
		return err
	}
	c := Contents{Backups: all, logs: l.Logs}
	c.Windows, _ = l.windowsUpToForks(ctx, all) // without the log, the backups still show a setback
	if s := c.findSetback(latest); s != nil {
		return s
	}
	return nil
}

// findSetback compares a backup with the histories before its own. It returns nil if they are not ahead.
// It selects the history that went furthest, because members can lose their data several times in a row.
func (c *Contents) findSetback(latest *Backup) (furthest *SetbackError) {
	ends, lineages := archive.NewListedEnds(latest.ClusterID, c.logs[latest.ClusterID]), latest.rivals()
	revision := c.endAfter(latest)
	for _, b := range slices.Backward(c.Backups) {
		if b.ClusterID != latest.ClusterID || !b.Good() || b.Lineage == latest.Lineage {
			continue
		}
		restorable := c.endAfter(b)
		reached := max(restorable, ends.Of(b.Lineage))
		if reached <= revision || !slices.Contains(latest.Apart, b.Lineage) && !c.wasAheadBefore(b, latest) || c.isSuperseded(b, latest) {
			continue
		}
		if !slices.Contains(lineages, b.Lineage) {
			lineages = append(lineages, b.Lineage)
		}
		if furthest == nil || reached > furthest.reached {
			furthest = &SetbackError{latest: latest, earlier: b, revision: revision, reached: reached, restorable: restorable}
		}
		furthest.lineages = lineages
	}
	return furthest
}

// isSuperseded reports whether an operator has replaced the history of a backup on purpose. The latest backup lacks this mark
// if its save could not read the others.
func (c *Contents) isSuperseded(b, latest *Backup) bool {
	return slices.Contains(latest.Supersedes, b.Lineage) || slices.ContainsFunc(c.Backups, func(later *Backup) bool {
		return slices.Contains(later.Supersedes, b.Lineage) && b.isOlder(later)
	})
}

// wasAheadBefore reports whether the log after a backup had a higher revision than the latest backup before that was saved. This shows
// another history even if that save could not read the log.
func (c *Contents) wasAheadBefore(b, latest *Backup) bool {
	i := slices.IndexFunc(c.Windows, b.isIn)
	if i < 0 || !latest.Quorum || c.Windows[i].Last <= max(latest.LatestRevision(), latest.RevisionAfter) {
		return false
	}
	pause := latest.beganBy().Sub(c.Windows[i].To)
	// The archiver tolerates MaxSkew, so the order of the objects must confirm a shorter pause. A copy or a spool changes this order.
	return pause > archive.MaxSkew || pause > 0 && !archive.StoredAfter(c.logs[b.ClusterID], b.Lineage, latest.arrived)
}

// endAfter returns the last revision that can be restored from a backup.
func (c *Contents) endAfter(b *Backup) int64 {
	if i := slices.IndexFunc(c.Windows, b.isIn); i >= 0 {
		return c.Windows[i].Last
	}
	return b.LatestRevision()
}

// warning describes the setback, and how to restore the earlier history. location ends with a slash.
func (s *SetbackError) warning(location string) string {
	return fmt.Sprintf("latest and @end select a history that ends at revision %d, %s; %s", s.revision, s.contrast(), s.Advice(location))
}

func (s *SetbackError) contrast() string {
	return fmt.Sprintf("but an earlier history reached revision %d (last backup: %s)", s.reached, output.Time(s.earlier.CreatedAt))
}

// Advice says how to restore the earlier history, and how to accept the new one. location ends with a slash.
func (s *SetbackError) Advice(location string) string {
	return s.restoreAdvice(location) + "\nif you restored or reinstalled the cluster on purpose, add this flag to one snapshot save:\n" +
		hint.Indent + "--supersede " + strings.Join(s.lineages, ",")
}

func (s *SetbackError) restoreAdvice(location string) string {
	args := []string{"etcdkit", "snapshot", "restore", location + s.earlier.Name, "--plan"}
	if s.restorable > s.earlier.LatestRevision() {
		args = append(args, "--to-revision", fmt.Sprint(s.restorable))
	}
	return "if the members have lost their data, restore the earlier history:" + hint.Command(args...)
}

// checkSetback sets o.Warning if o is the newest state after a setback. It refuses an empty state.
func (o *Opened) checkSetback(ctx context.Context, l *Listing, opts OpenOptions) error {
	if opts.IsSet() && opts.Revision != archive.End {
		return nil
	}
	err, location := l.CheckSetback(ctx, o.backup), opts.typedLocation(l.Repo)
	switch s, found := errors.AsType[*SetbackError](err); {
	case !found:
		return err
	case s.revision == 1, s.revision <= lockRevisions && len(l.Logs[o.backup.ClusterID]) > 0 && o.backup.mayHaveOnlyLocks():
		return hint.With(fmt.Errorf("%w, %s", ErrEmptied, s.contrast()), "%s\nto use the newest backup anyway, name it: %s", s.restoreAdvice(location), location+s.latest.Name)
	default:
		o.Warning = s.warning(location)
	}
	return nil
}

// mayHaveOnlyLocks reports whether each known key of a backup was written once, and in a transaction of its own.
func (b *Backup) mayHaveOnlyLocks() bool {
	for _, p := range b.Fingerprint.Prints() {
		if p.Version > 1 || p.Name == "-" {
			return false
		}
	}
	return true
}

// SetbackWarnings returns a warning for each cluster whose latest backup follows a setback.
func (c *Contents) SetbackWarnings(location string) (warnings []string) {
	for _, cluster := range Clusters(c.Backups) {
		latest, err := NewestGood(slices.DeleteFunc(slices.Clone(c.Backups), func(b *Backup) bool { return b.ClusterID != cluster }), false)
		if err != nil {
			continue
		}
		if s := c.findSetback(latest); s != nil {
			warnings = append(warnings, s.warning(store.WithSlash(location)))
		}
	}
	return warnings
}
