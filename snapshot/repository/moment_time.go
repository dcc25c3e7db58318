package repository

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdkit/etcdkit/internal/codec"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// resolveTime finds the last revision that had certainly been written at the time. It lies between two backups; after can be nil.
func (f *routeFinder) resolveTime(ctx context.Context, r *route, before, after *Backup) error {
	f.anchor, f.resolved = before, true
	log := f.logOf(before)
	found, next, err := f.findMark(ctx, log, before, after)
	if err != nil {
		return f.refuse(ctx, err)
	}
	// The time of a backup can come from another clock than those in the log. If they disagree, the lower revision is certain.
	for *found == before.mark() {
		older := f.baseBefore(before)
		if older == nil {
			break
		}
		logged, following, err := f.findMark(ctx, log, older, before)
		if err != nil || following == nil || following.Revision >= found.Revision { // a backup does not need the log before it
			break
		}
		r.noteDoubt("ignoring the time of backup %s: by the change log, its revision was written later, so a clock was wrong", before.Name)
		if isLatest(f.choice.Name) { // the backups that were read may all have a wrong time
			if err := f.LoadAll(ctx); err != nil {
				return err
			}
		}
		before, found, next = older, logged, following
	}
	if found.To.After(f.Time) {
		return f.refuse(ctx, errAllNewer)
	}
	if log.Coarse {
		r.noteDoubt("the times inside a log segment are encrypted; with --identity, the plan may find a later revision for this time")
	}
	r.revision, r.at = found.Revision, found.To
	r.notes = append(r.notes, describeMarks(found, next))
	return nil
}

// routeWithoutLog finds a time in a repository that has only backups. They prove the revision if it is the same in the
// backups before and after the time. Otherwise, the error names these backups.
func (l *Listing) routeWithoutLog(ctx context.Context, c Choice, at time.Time, location string) (*route, error) {
	f := &routeFinder{choice: c, Moment: Moment{Time: at}}
	if err := f.readBases(ctx, l); err != nil {
		return nil, err
	}
	before := f.Backup(f.Timeline.Before(at, c.AnyQuorum))
	var after *Backup
	for _, b := range f.all {
		if f.usable(b) && b.CreatedAt.After(at) && (after == nil || b.Order().Before(after.Order())) {
			after = b
		}
	}
	if before != nil && after != nil && f.historyOf(before) == f.historyOf(after) && before.EarliestRevision() == after.LatestRevision() {
		note := fmt.Sprintf("using backup %s: no key has changed between it and the next backup", ShortID(before.Name))
		return &route{view: f.View, base: before, revision: before.LatestRevision(), at: at, notes: []string{note}}, nil
	}
	text := ""
	for i, b := range []*Backup{before, after} {
		if b != nil {
			text += fmt.Sprintf("the %s that time is from %s, at revision %d:\n%s%s\n", [...]string{"last backup before", "first backup after"}[i],
				formatSecond(b.CreatedAt), b.LatestRevision(), hint.Indent, location+ShortID(b.Name))
		}
	}
	return nil, hint.With(fmt.Errorf("find %s: %w", formatSecond(at), ErrNoLog), "%sto restore any time in future, archive the cluster:%s",
		text, hint.Command("etcdkit", "snapshot", "archive", location))
}

// mark returns the revision of a backup, and when it was taken.
func (b *Backup) mark() archive.Mark {
	return archive.Mark{Revision: b.LatestRevision(), From: b.CreatedAt, To: b.CompletedAt()}
}

// baseBefore returns the base with the highest revision below that of a backup, or nil.
func (f *routeFinder) baseBefore(b *Backup) *Backup {
	for _, older := range f.bases() {
		if older.LatestRevision() < b.LatestRevision() {
			return older
		}
	}
	return nil
}

// findMark returns the marks before and after the time, in the log between two backups. after and next can be nil.
func (f *routeFinder) findMark(ctx context.Context, log *archive.Log, before, after *Backup) (found, next *archive.Mark, err error) {
	upTo := int64(archive.End)
	if after != nil {
		upTo = after.LatestRevision() + 1 // the next segment can begin with a mark
	}
	idle := log.LastIdle(ctx) // first, because the log grows
	h, err := log.History(ctx, before.LatestRevision(), upTo)
	if err != nil {
		return nil, nil, err
	}
	at := roundedToEnd(f.Time, h, idle)
	found, next, err = log.At(ctx, h, before.mark(), at)
	if f.coarseOK && errors.Is(err, codec.ErrNoIdentity) {
		log.Coarse = true
		found, next, err = log.At(ctx, h, before.mark(), at)
	}
	last := lastMark(h)
	if errors.Is(err, archive.ErrTime) && last != nil && last.Revision == h.Last &&
		after != nil && after.EarliestRevision() == h.Last && after.LatestRevision() == h.Last && f.Time.Before(after.CreatedAt) {
		// Nothing was written between the end of the log and the next backup.
		return &archive.Mark{Revision: h.Last, From: f.Time, To: f.Time}, nil, nil
	}
	if errors.Is(err, archive.ErrTime) && after != nil && h.Last >= upTo { // a member that lags delays the next mark by several segments
		if found, next, laterErr := f.findMark(ctx, log, before, nil); laterErr == nil && found.Revision <= after.LatestRevision() {
			return found, next, nil
		}
	}
	return found, next, err
}

// describeMarks returns a note about the mark that a time selects, and the next one, which can be nil.
func describeMarks(found, next *archive.Mark) string {
	note := fmt.Sprintf("revision %d was the newest one at %s", found.Revision, archive.FormatTime(found.To))
	if span := found.To.Sub(found.From); span >= time.Second { // a clock was set back, or a read or a backup took that long
		note += fmt.Sprintf(" (uncertain by %s or more)", output.Duration(span.Round(time.Second)))
	}
	if next != nil && next.Revision > found.Revision {
		note += fmt.Sprintf("; the revisions up to %d were written after that, until %s", next.Revision, archive.FormatTime(next.To))
	}
	return note
}
