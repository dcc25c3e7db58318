package repository

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// ErrEmptied means that the newest state is an empty database, although an earlier history has data.
var ErrEmptied = errors.New("the newest state is empty or nearly empty")

// SetbackError describes an earlier history that reached a higher revision than the newest one. Members that lose
// their disks start empty with the same cluster ID, and the next backup makes this state the latest.
type SetbackError struct {
	latest, earlier   *Backup  // the latest backup, and the one from which the earlier history is restored
	revision, reached int64    // where each history ends, including its log
	restorable        int64    // the last revision of the earlier history before a missing segment or a fork
	lineages          []string // that --supersede must name
	emptied           bool
}

func (s *SetbackError) Error() string {
	return fmt.Sprintf("the cluster may have lost data: its newest history ends at revision %d, %s", s.revision, s.contrast())
}

func (*SetbackError) Unwrap() error { return ErrLoss }

// IsRollback returns true.
func (*SetbackError) IsRollback() bool { return true }

// Before returns the end of the earlier history.
func (s *SetbackError) Before() *State {
	before := &State{Cluster: s.earlier.ClusterID, Name: s.earlier.Name, Created: s.earlier.CreatedAt}
	if s.restorable > s.earlier.LatestRevision() {
		before.Revision = s.restorable
	}
	return before
}

// affects looks b up by its name. A setback is only reported after all backups were read.
func (s *SetbackError) affects(v *View, b *Backup) bool {
	return slices.ContainsFunc(v.historyOf(s.latest).Backups, func(own *timeline.Backup) bool { return own.Name == b.Name })
}

// checkSetback returns a *SetbackError if an earlier history is ahead of that of a backup of the view. Unless it finds one, it
// reads few backups.
func (v *View) checkSetback(ctx context.Context, b *Backup) error {
	if err := v.Load(ctx, func() timeline.Need { return v.historyOf(b).NeedForSetback(!b.Quorum) }); err != nil {
		return err
	}
	found := v.historyOf(b).Setback(!b.Quorum)
	if found == nil {
		return nil
	}
	windows, _ := v.loadWindows(ctx, timeline.Restorable, found.Earlier.Base.Lineage) // without the log, the backups still show a setback
	return v.describeSetback(found, windows)
}

func (v *View) describeSetback(s *timeline.Setback, windows timeline.Windows) *SetbackError {
	earlier := v.Backup(s.Earlier.Base)
	restorable := earlier.LatestRevision()
	if w := windows.Of(s.Earlier.Base); w != nil {
		restorable = w.Last
	}
	return &SetbackError{
		latest: v.Backup(s.Own.Latest), earlier: earlier, revision: s.Own.Revision, reached: s.Earlier.Archived, restorable: restorable,
		lineages: s.Lineages, emptied: s.IsEmptied(),
	}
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
	args := []string{"etcdkit", "snapshot", "restore", location + s.earlier.Name, "--dry-run"}
	if revision := s.Before().Revision; revision > 0 {
		args = append(args, "--to-revision", fmt.Sprint(revision))
	}
	return "if the members have lost their data, restore the earlier history:" + hint.Command(args...)
}

// checkSetback sets o.Warning if o is the newest state after a setback. It refuses an empty state.
func (o *Opened) checkSetback(ctx context.Context, opts OpenOptions) error {
	err, location := o.view.checkSetback(ctx, o.backup), opts.typedLocation(o.view.listing.Repo)
	switch s, found := errors.AsType[*SetbackError](err); {
	case !found:
		return err
	case s.emptied:
		return hint.With(fmt.Errorf("%w, %s", ErrEmptied, s.contrast()), "%s\nto use the newest backup anyway, name it: %s", s.restoreAdvice(location), location+s.latest.Name)
	default:
		o.Warning = s.warning(location)
	}
	return nil
}

// SetbackWarnings returns a warning for each cluster whose latest backup follows a setback.
func (c *Contents) SetbackWarnings(location string) (warnings []string) {
	for _, cluster := range Clusters(c.Backups) {
		v := c.view(cluster)
		if s := v.Timeline.Current().Setback(false); s != nil {
			warnings = append(warnings, v.describeSetback(s, v.factsOfWindows(c.Windows)).warning(store.WithSlash(location)))
		}
	}
	return warnings
}
