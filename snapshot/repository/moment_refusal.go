package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// refuse returns an error that names what can be restored.
func (f *routeFinder) refuse(ctx context.Context, cause error) error {
	if archive.IsDamage(cause) { // the windows trust the names of segments
		return hint.With(cause, "select a revision from before the damage with %s@REVISION; to check the whole log, run:%s",
			f.location, hint.Command("etcdkit", "snapshot", "verify", f.location, "--chain"))
	}
	all, err := f.Backups(ctx)
	if err != nil {
		return cause
	}
	windows, err := f.Windows(ctx, all)
	if err != nil {
		return cause
	}
	if lost := f.lostBase(all, windows); lost != nil {
		cause = fmt.Errorf("%w: %s", ErrBase, lost.fault())
	} else if len(windows) > 0 {
		cause = cmp.Or(explainOutside(windows, f.Time), cause)
	}
	if len(windows) == 0 {
		return cause
	}
	text := "the repository can restore:"
	for _, w := range windows {
		text += fmt.Sprintf("\n%srevisions %d to %d, %s to %s", hint.Indent, w.First, w.Last, archive.FormatTime(w.From), archive.FormatTime(w.To))
		if end := w.End(); end.Revision < w.Last {
			text += fmt.Sprintf(" (revision %d)", end.Revision)
		}
		if w.Lineage != windows[len(windows)-1].Lineage {
			text += fmt.Sprintf("\n%[1]s%[1]s(an earlier history: select a time, or the backup %[2]s)", hint.Indent, w.Bases[0])
		}
	}
	if last := windows[len(windows)-1]; last.BrokenUpTo == 0 && !errors.Is(cause, ErrBase) && (f.Time.After(last.To) || f.Revision > last.Last && f.Revision != archive.End) {
		text += "\nfor the newest state, use " + f.location + "@end"
	}
	return hint.With(cause, "%s", text)
}

// explainOutside says where a time is if it is before, between or after intact windows. Otherwise it returns nil.
func explainOutside(windows []archive.Window, at time.Time) error {
	span := func(from, to time.Time) string {
		return output.Duration(max(time.Second, to.Sub(from).Round(time.Second)))
	}
	switch first, last := windows[0], windows[len(windows)-1]; {
	case at.IsZero():
		return nil
	case at.Before(first.From):
		return fmt.Errorf("%w: %s is %s before its beginning", ErrMoment, formatSecond(at), span(at, first.From))
	case at.After(last.To) && last.BrokenUpTo == 0:
		return fmt.Errorf("%w: %s is %s after its end", archive.ErrTime, formatSecond(at), span(last.To, at))
	}
	for i, w := range windows[1:] {
		if before := windows[i]; at.After(before.To) && at.Before(w.From) {
			return fmt.Errorf("%w: %s is in a gap of %s, between %s and %s", ErrMoment, formatSecond(at),
				span(before.To, w.From), archive.Dated(before.Last, before.End()), archive.Dated(w.First, &archive.Mark{Revision: w.First, To: w.From}))
		}
	}
	return nil
}

// formatSecond formats a time so that it can be used as a moment.
func formatSecond(t time.Time) string { return t.UTC().Format(time.RFC3339) }
