package repository

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// ErrEmptied means that the newest state is an empty database, although an earlier lineage has data.
var ErrEmptied = errors.New("the newest state is empty")

// setback describes an earlier history that reached a higher revision than the newest one. Members that lose
// their disks start empty with the same cluster ID, and the next backup makes this state the latest.
type setback struct {
	latest, earlier   *Backup // the last good backup of each history
	revision, reached int64   // where each history ends, including its log
}

// findSetback compares a backup with the history before its own. It returns nil if that is not ahead.
func (c *Contents) findSetback(latest *Backup) *setback {
	for _, b := range slices.Backward(c.Backups) {
		if b.ClusterID != latest.ClusterID || !b.Good() || !slices.Contains(latest.Apart, b.Lineage) {
			continue
		}
		if s := (setback{latest: latest, earlier: b, revision: c.endAfter(latest), reached: c.endAfter(b)}); s.reached > s.revision {
			return &s
		}
	}
	return nil
}

// endAfter returns the last revision that can be restored from a backup.
func (c *Contents) endAfter(b *Backup) int64 {
	if i := slices.IndexFunc(c.Windows, b.isIn); i >= 0 {
		return c.Windows[i].Last
	}
	return b.LatestRevision()
}

// warning describes the setback, and how to restore the earlier history. location ends with a slash.
func (s *setback) warning(location string) string {
	return fmt.Sprintf("latest and @end select a history that ends at revision %d, %s; %s", s.revision, s.contrast(), s.next(location))
}

func (s *setback) contrast() string {
	return fmt.Sprintf("but an earlier history reached revision %d (last backup: %s)", s.reached, output.Time(s.earlier.CreatedAt))
}

func (s *setback) next(location string) string {
	args := []string{"etcdkit", "snapshot", "restore", location + s.earlier.Name, "--plan"}
	if s.reached > s.earlier.LatestRevision() {
		args = append(args, "--to-revision", fmt.Sprint(s.reached))
	}
	return "if the members have lost their data, restore the earlier history:" + hint.Command(args...)
}

// checkSetback sets o.Warning if o is the newest state after a setback. It refuses an empty state.
func (o *Opened) checkSetback(ctx context.Context, repo store.Store, opts OpenOptions) error {
	if len(o.backup.Apart) == 0 || opts.IsSet() && opts.Revision != archive.End {
		return nil
	}
	contents, err := ReadContents(ctx, repo, o.backup.ClusterID)
	if contents == nil { // without the log, the backups still show a setback
		return err
	}
	s, location := contents.findSetback(o.backup), opts.typedLocation(repo)
	switch {
	case s == nil:
	case s.revision == 1:
		return hint.With(fmt.Errorf("%w, %s", ErrEmptied, s.contrast()), "%s\nto use the empty backup, name it: %s", s.next(location), location+s.latest.Name)
	default:
		o.Warning = s.warning(location)
	}
	return nil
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
