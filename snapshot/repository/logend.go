package repository

import (
	"context"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// readEnd returns the end of the history of a good backup, and the window of the log that goes furthest. The window is nil if there is none.
func (v *View) readEnd(ctx context.Context, b *Backup) (*timeline.End, *timeline.Window, error) {
	err := v.Load(ctx, func() timeline.Need { return v.historyOf(b).NeedForWindowAtEnd(!b.Quorum) })
	end := v.historyOf(b).End(!b.Quorum)
	if err != nil || end == nil || end.Tip == nil {
		return end, nil, err
	}
	return end, v.Timeline.Windows(end.Tip.Lineage).Of(end.Tip), nil
}

// Omitted is the part of a change log that is newer than a backup.
type Omitted struct {
	Archived int64           // the last revision that was archived
	Revision int64           // the last one that can be restored; it can be that of the backup
	Mark     *changelog.Mark // the last one up to Revision; it can be nil
	// Base is "" if the end of the log selects Revision. Otherwise it is the name of the backup from which it can be restored.
	Base string
}

// Omitted returns what the log has after the latest backup. It returns nil if there is nothing, or if the source selects another state.
func (o *Opened) Omitted(ctx context.Context) *Omitted {
	if !o.latest {
		return nil
	}
	return o.view.Omitted(ctx, o.backup)
}

// Omitted returns what the log has after the latest backup of the view, or nil.
func (v *View) Omitted(ctx context.Context, latest *Backup) *Omitted {
	if len(v.listing.Logs) == 0 {
		return nil
	}
	own := latest.LatestRevision()
	end, w, _ := v.readEnd(ctx, latest) // if the log cannot be read, its names still show that it goes further
	if end == nil {
		return nil
	}
	_ = v.Load(ctx, func() timeline.Need { return v.Timeline.NeedForOrphans() }) // in doubt, the advice names the base
	found := &Omitted{Archived: end.Written(w), Revision: own}
	if found.Archived <= own {
		return nil
	}
	if w != nil && w.Last > own {
		found.Revision, found.Mark = w.Last, v.logs.Describe(w)[0].End()
		if !end.IsSelected(w) {
			found.Base = end.Tip.Name
		}
	}
	return found
}
