package commands

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// maxUntimedRows is the number of periods without times that get a row each. With --once, each run adds such a period.
const maxUntimedRows = 3

// writeWindows describes what can be restored from the logs, and how. It writes a table for each lineage, because
// a revision can be in several.
func writeWindows(w io.Writer, windows []archive.Window, location string, now time.Time) {
	if len(windows) == 0 {
		return
	}
	for i, first := range windows {
		same := func(other archive.Window) bool { return other.Lineage == first.Lineage }
		if slices.IndexFunc(windows, same) < i {
			continue
		}
		own := slices.DeleteFunc(slices.Clone(windows), func(other archive.Window) bool { return !same(other) })
		title := "log of changes"
		if len(own) < len(windows) {
			title += fmt.Sprintf(" of cluster %s, lineage %s", first.ClusterID, first.Lineage)
		}
		fmt.Fprintln(w)
		output.Text(w, 2, title)
		writeLineage(w, own, now)
	}
	output.Text(w, 2, "to read or restore a moment, use "+endOfLogIn(location)+", or @REVISION or @TIME")
}

// writeLineage writes the windows of one lineage, the gaps between them, and their totals.
func writeLineage(w io.Writer, windows []archive.Window, now time.Time) {
	zone, offset := now.Local().Zone()
	t := periodTable{zone: time.FixedZone(zone, offset)}
	bases, stored := 0, int64(0)
	for i, window := range windows {
		switch {
		case i > 0:
			t.addGap(windows[i-1].To, windows[i-1].Last, window)
		case window.GapSeconds > 0: // after the log of another lineage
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
	output.Text(w, 2, fmt.Sprintf("%s, %s, %s with the log, complete up to %s ago",
		output.Count(len(windows), "window"), output.Count(bases, "base"), output.Bytes(stored), output.Elapsed(now.Sub(last.To))))
	if last.BrokenUpTo > 0 {
		output.Lead(w, 2, output.Bad, "BAD: ", last.Break())
	}
}

// periodTable has a row for each period of a log, oldest first. All times are in one zone, which only the header names.
type periodTable struct {
	zone *time.Location
	rows [][]string
}

func (t *periodTable) add(from, to time.Time, revisions, restorable string) {
	row := []string{"-", "-", revisions, restorable}
	for i, at := range []time.Time{from, to} {
		if !at.IsZero() {
			row[i] = at.In(t.zone).Format(time.DateTime)
		}
	}
	t.rows = append(t.rows, row)
}

// addGap adds the gap between a revision and the next window. from is zero if it is unknown.
func (t *periodTable) addGap(from time.Time, after int64, next archive.Window) {
	text := "GAP"
	if !from.IsZero() && next.From.Sub(from) >= time.Second {
		text += " of " + output.Roughly(next.From.Sub(from))
	}
	t.add(from, next.FirstSecond(), revisionSpan(after+1, next.First-1), text)
}

// addWindow adds a window, divided at the periods without times. The revisions at these limits are unknown, so the first row has all of them.
func (t *periodTable) addWindow(w archive.Window) {
	first, at := len(t.rows), w.FirstSecond()
	untimed, text := w.Untimed, "only by revision"
	if len(untimed) > maxUntimedRows {
		untimed, text = []archive.Period{{From: untimed[0].From, To: untimed[len(untimed)-1].To}}, "partly by time"
	}
	for _, p := range untimed {
		if p.From.Sub(at) >= time.Second {
			t.add(at, p.From, "same window", "every second")
			at = p.From
		}
		end := archive.RoundUp(p.To)
		if end.After(w.To) {
			end = w.To
		}
		t.add(at, end, "same window", text)
		at = end
	}
	if len(untimed) == 0 || w.To.Sub(at) >= time.Second {
		t.add(at, w.To, "same window", "every second")
	}
	t.rows[first][2] = revisionSpan(w.First, w.Last)
}

func revisionSpan(first, last int64) string {
	if first > last {
		return "-"
	}
	return fmt.Sprintf("%d-%d", first, last)
}

// gapsOf describes the revisions that are missing before and after a window.
func gapsOf(w archive.Window) (gaps []string) {
	if w.MissingBefore > 0 {
		gaps = append(gaps, fmt.Sprintf("the revisions %d to %d are missing in the log", w.First-w.MissingBefore, w.First-1))
	}
	if w.MissingAfter > 0 {
		gaps = append(gaps, fmt.Sprintf("the revisions %d to %d are missing in the log, or not archived yet", w.Last+1, w.Last+w.MissingAfter))
	}
	return gaps
}
