package snapshot

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// maxUntimedLines is the number of periods without times that get a line each. With --once, each run adds such a period.
const maxUntimedLines = 3

// writeWindows describes what can be restored from the logs, and how. It writes a table for each history, because
// a revision can be in several.
func writeWindows(w io.Writer, found *repository.Contents, location string, now time.Time) {
	windows := found.Windows
	if len(windows) == 0 {
		return
	}
	titles := make([]string, len(windows))
	for i, window := range windows {
		titles[i] = "change log"
		if len(repository.Clusters(found.Backups)) > 1 {
			titles[i] += " of cluster " + window.ClusterID
		}
		if other := found.OtherHistory(window.ClusterID, window.Lineage); other != "" {
			titles[i] += " in another history (lineage " + other + ")"
		}
	}
	for i, title := range titles {
		if slices.Index(titles, title) < i {
			continue
		}
		var own []changelog.Window
		for j, window := range windows {
			if titles[j] == title {
				own = append(own, window)
			}
		}
		fmt.Fprintln(w)
		output.Text(w, 2, title)
		writeHistory(w, found.Timeline(own[0].ClusterID), own, now)
	}
	at := sources.Ref{Location: location}.Folder() + "@"
	if newest := found.NewestMoment(windows[len(windows)-1].ClusterID); newest != "" {
		at += newest + ", or @"
	}
	output.Text(w, 2, "for point-in-time recovery, use "+at+"REVISION or @TIME")
}

// writeHistory writes the windows of one history, the gaps between them, and their totals.
func writeHistory(w io.Writer, line *timeline.Timeline, windows []changelog.Window, now time.Time) {
	zone, offset := now.Local().Zone()
	t := periodTable{zone: time.FixedZone(zone, offset)}
	bases, stored := 0, int64(0)
	for i, window := range windows {
		switch {
		case i > 0 && window.First <= windows[i-1].Last: // a new log has begun without a gap
		case line.FollowsPruning(window.Lineage, window.First):
			if i > 0 {
				t.add(windows[i-1].To, window.FirstSecond(), revisionSpan(windows[i-1].Last+1, window.First-1), "pruned")
			}
		case i > 0:
			t.addGap(windows[i-1].To, windows[i-1].Last, window)
		case window.GapSeconds > 0: // after the log of another history
			t.addGap(window.From.Add(-time.Duration(window.GapSeconds*float64(time.Second))), window.First-window.MissingBefore-1, window)
		case window.MissingBefore > 0:
			t.addGap(time.Time{}, window.First-window.MissingBefore-1, window)
		}
		t.addWindow(window)
		bases, stored = bases+len(window.Bases), stored+window.Bytes
	}
	last := windows[len(windows)-1]
	if last.MissingAfter > 0 {
		t.add(last.To, time.Time{}, revisionSpan(last.Last+1, last.Last+last.MissingAfter), "not archived")
	}
	output.Columns(w, []string{"from (" + zone + ")", "to (" + zone + ")", "revisions", "restorable"}, t.rows)
	for _, note := range t.notes {
		output.Text(w, 2, note)
	}
	output.Text(w, 2, fmt.Sprintf("%s, %s, %s with the change log, complete up to %s ago",
		output.Count(len(windows), "window"), output.Count(bases, "base"), output.Bytes(stored), output.Elapsed(now.Sub(last.To))))
	if last.BrokenUpTo > 0 {
		output.Lead(w, 2, output.Bad, "BAD: ", last.Break())
	}
}

// periodTable has a row for each period of a log, oldest first. All times are in one zone, which only the header names.
type periodTable struct {
	zone  *time.Location
	rows  [][]string
	notes []string // exceptions to the rows
}

func (t *periodTable) format(at time.Time) string { return at.In(t.zone).Format(time.DateTime) }

func (t *periodTable) add(from, to time.Time, revisions, restorable string) {
	row := []string{"-", "-", revisions, restorable}
	for i, at := range []time.Time{from, to} {
		if !at.IsZero() {
			row[i] = t.format(at)
		}
	}
	t.rows = append(t.rows, row)
}

// addGap adds the gap between a revision and the next window. from is zero if it is unknown.
func (t *periodTable) addGap(from time.Time, after int64, next changelog.Window) {
	text := "GAP"
	if !from.IsZero() && next.From.Sub(from) >= time.Second {
		text += " of " + output.Roughly(next.From.Sub(from))
	}
	t.add(from, next.FirstSecond(), revisionSpan(after+1, next.First-1), text)
	if doubt := next.GapBefore().Doubt; doubt != "" {
		t.notes = append(t.notes, doubt)
	}
	if next.RestorableBefore > 0 {
		t.notes = append(t.notes, fmt.Sprintf("in the gap, %s can be restored from backup %s",
			changelog.Revisions(next.First-next.RestorableBefore, next.First-1), repository.ShortID(next.Bases[0])))
	}
}

// addWindow adds a window, and a note for its periods without times.
func (t *periodTable) addWindow(w changelog.Window) {
	restorable := "every second"
	if len(w.Untimed) > 0 {
		restorable = "every revision"
	}
	t.add(w.FirstSecond(), w.To, revisionSpan(w.First, w.Last), restorable)
	if w.Doubt != "" {
		t.notes = append(t.notes, w.Doubt)
	}
	untimed, text := w.Untimed, "only by revision, not by time"
	if n := len(untimed); n > maxUntimedLines {
		untimed, text = []changelog.Period{{From: untimed[0].From, To: untimed[n-1].To}}, fmt.Sprintf("only by revision in %d periods", n)
	}
	for _, p := range untimed {
		end := changelog.RoundUp(p.To)
		if end.After(w.To) {
			end = w.To
		}
		t.notes = append(t.notes, fmt.Sprintf("%s: %s to %s", text, t.format(changelog.Later(p.From, w.FirstSecond())), t.format(end)))
	}
}

func revisionSpan(first, last int64) string {
	if first > last {
		return "-"
	}
	return fmt.Sprintf("%d-%d", first, last)
}
