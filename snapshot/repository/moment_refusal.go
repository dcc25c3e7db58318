package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// refuse returns an error that names what can be restored.
func (f *routeFinder) refuse(ctx context.Context, cause error) error {
	if archive.IsDamage(cause) { // the windows trust the names of segments
		return hint.With(cause, "select a revision from before the damage with %s@REVISION; to check the whole change log, run:%s",
			f.location, hint.Command("etcdkit", "snapshot", "verify", f.location, "--chain"))
	}
	if f.LoadAll(ctx) != nil {
		return cause
	}
	windows, err := f.listing.windowsUpToForks(ctx, f.all)
	if err != nil {
		return cause
	}
	lost := f.lostBase(windows)
	if lost != nil {
		cause = fmt.Errorf("%w: %s", ErrBase, lost.fault())
	} else if len(windows) > 0 && !f.Time.IsZero() {
		cause = cmp.Or(explainTime(windows, f.Time), cause)
	} else if errors.Is(cause, archive.ErrGap) || errors.Is(cause, ErrMoment) {
		cause = cmp.Or(f.explainRevision(windows, cause), cause)
	}
	if len(windows) == 0 {
		return cause
	}
	text := "the repository can restore:"
	for _, w := range windows {
		const detail = "\n" + hint.Indent + hint.Indent // indented lines are not wrapped, so each one must be short
		text += "\n" + hint.Indent + archive.Revisions(w.First, w.Last) + detail + "from " + archive.FormatTime(w.From) + " to " + archive.FormatTime(w.To)
		if end := w.End(); end.Revision < w.Last {
			text += detail + fmt.Sprintf("after revision %d only by revision, not by time", end.Revision)
		}
		if w.Doubt != "" {
			text += detail + "may contain two histories: check it with snapshot verify --chain"
		}
		if !f.Timeline.Current().Has(w.Lineage) {
			text += detail + "an earlier history: select a time, or the backup " + ShortID(w.Bases[0])
		}
	}
	last := windows[len(windows)-1]
	isTooLate := f.Time.After(last.To) || (f.Revision > last.Last && f.Revision != archive.End)
	if isTooLate && f.newestMoment(windows, f.listing.CheckOrphans(ctx, f.all) != nil) == "end" {
		text += "\nfor the newest state, use " + f.location + "@end"
	}
	return hint.With(cause, "%s", text+f.offerOtherHistory())
}

// offerOtherHistory returns lines for a hint if a backup of another history contains the revision, else "".
func (f *routeFinder) offerOtherHistory() string {
	for _, b := range slices.Backward(f.all) {
		if !f.RequiresLog() && f.historyOf(b) != f.history() && f.usable(b) && b.contains(f.Revision) {
			return fmt.Sprintf("\nbackup %s contains revision %d, but has another history; to restore it:%s", ShortID(b.Name), f.Revision, f.planCommand(b, f.Revision))
		}
	}
	return ""
}

// planCommand returns the line of a hint that plans the restore of a revision from a certain backup.
func (f *routeFinder) planCommand(b *Backup, revision int64) string {
	return hint.Command("etcdkit", "snapshot", "restore", f.location+b.Name, "--plan", "--to-revision", fmt.Sprint(revision))
}

// outsideError says where a moment is that the log does not contain. It matches its cause, without repeating its text.
type outsideError struct {
	text  string
	cause error
}

func (e *outsideError) Error() string { return e.text }
func (e *outsideError) Unwrap() error { return e.cause }

func outside(cause error, format string, args ...any) error {
	return &outsideError{fmt.Sprintf(format, args...), cause}
}

// explainRevision says where the revision is if it is before, between or after intact windows. Otherwise it returns nil.
func (f *routeFinder) explainRevision(windows []archive.Window, cause error) error {
	elsewhere := slices.ContainsFunc(windows, func(w archive.Window) bool {
		return !f.history().Has(w.Lineage) && w.First <= f.Revision && f.Revision <= w.Last
	})
	windows = slices.DeleteFunc(slices.Clone(windows), func(w archive.Window) bool { return !f.history().Has(w.Lineage) })
	if len(windows) == 0 || f.Revision == archive.End {
		return nil
	}
	for _, w := range windows {
		if gap := w.GapBefore(); gap.First <= f.Revision && f.Revision <= gap.Last {
			return outside(cause, "revision %d is in a gap: %s", f.Revision, gap)
		}
	}
	switch first, last := windows[0], windows[len(windows)-1]; {
	case f.Revision < first.First && elsewhere:
		return outside(cause, "revision %d is only in the change log of another history", f.Revision)
	case f.Revision < first.First:
		return outside(cause, "revision %d is too old: the change log begins at revision %d", f.Revision, first.First)
	case f.Revision > last.Last && last.BrokenUpTo == 0:
		return outside(cause, "revision %d is not in the change log, which ends at revision %d", f.Revision, last.Last)
	}
	return nil
}

// explainTime is explainRevision for a time.
func explainTime(windows []archive.Window, at time.Time) error {
	span := func(from, to time.Time) string {
		return output.Duration(max(time.Second, to.Sub(from).Round(time.Second)))
	}
	switch first, last := windows[0], windows[len(windows)-1]; {
	case at.Before(first.From):
		return outside(ErrMoment, "%s is %s before the beginning of the change log", formatSecond(at), span(at, first.From))
	case at.After(last.To) && last.BrokenUpTo == 0:
		return outside(archive.ErrTime, "%s is %s after the end of the change log", formatSecond(at), span(last.To, at))
	}
	for i, w := range windows[1:] {
		if before := windows[i]; at.After(before.To) && at.Before(w.From) {
			return outside(ErrMoment, "%s is in a gap of %s in the change log, between %s and %s", formatSecond(at),
				span(before.To, w.From), archive.Dated(before.Last, before.End()), archive.Dated(w.First, &archive.Mark{Revision: w.First, To: w.From}))
		}
	}
	return nil
}

// formatSecond formats a time so that it can be used as a moment.
func formatSecond(t time.Time) string { return t.UTC().Format(time.RFC3339) }
