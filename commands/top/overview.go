package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/internal/output"
)

// overview fills the rows that the problems leave. The last events get room first, then low charts, the sums, the requests
// of each member and the commands for the selected one. The charts and the events share the rest.
func (d Data) overview(selected item, s Screen, room int) []line {
	const lowest, highest = 2, 10 // rows of bars
	if room < 2 {
		return nil
	}
	events := min(max(1, s.Rows/8), len(d.Tick.Events), room-1)
	left := room - 1 - events
	take := func(lines []line) []line {
		if len(lines) > left {
			return nil
		}
		left -= len(lines)
		return lines
	}
	hasCharts := left >= lowest+chartFrame
	if hasCharts {
		left -= lowest + chartFrame
	}
	sums := d.sums(s.Columns)
	sums = take(sums[:min(len(sums), left)])
	var charts, actions, requests []line
	if _, rows := d.loads(Requests); len(rows) > 0 && s.Rows >= tallScreen {
		titles, items := table{columns: columnsOf(Requests), rows: rows}.draw(s.Columns)
		requests = take(append([]line{nil, titles}, View{}.listed(items, s.Columns)...))
	}
	if s.Rows >= tallScreen {
		subject, list := d.actionsFor(item{member: selected.member})
		actions = []line{nil, {styled("COMMANDS FOR "+subject, strong), piece{"   press a to copy one", faint}}}
		for _, a := range list {
			actions = append(actions, a.lines(s.Columns)...)
		}
		actions = take(actions)
	}
	if hasCharts {
		more := min(left, highest-lowest)
		charts, left = d.charts(s, lowest+more), left-more
	}
	return slices.Concat([]line{nil}, charts, sums, d.events(events+left), requests, actions)
}

// tallScreen is the number of rows from which the overview repeats what other pages show.
const tallScreen = 30

// sums returns the load of the whole cluster.
func (d Data) sums(width int) []line {
	t := d.Tick.Total
	if !t.Measured {
		return nil
	}
	var slow uint64
	for _, o := range t.Operations {
		slow += o.Slow
	}
	return factLines([]fact{
		{"requests/s", requestsText(t.Requests)},
		{"watchers", watchesText(t.Watches)},
		{"leases/s", leasesText(t.Leases)},
		{"slow", output.Count(int(slow), "operation") + " over 100 ms since top was started"},
	}, overviewLabel, width)
}

// overviewLabel is the width of the labels of the overview.
const overviewLabel = 12

// events returns the last events, the newest first.
func (d Data) events(most int) (all []line) {
	label := "events"
	for _, e := range slices.Backward(d.Tick.Events[max(0, len(d.Tick.Events)-most):]) {
		all = append(all, line{{padded(label, overviewLabel), faint}, {e.Time.Local().Format(time.TimeOnly) + "  ", plain}, styled(e.Text, lookOfSeverity(e.Severity))})
		label = ""
	}
	return all
}

// requestsText lists the kinds of requests that occur.
func requestsText(r live.Requests) string {
	var all []string
	for i, rate := range []float64{r.Range, r.Txn, r.Put, r.Delete, r.Watch, r.Lease, r.Other} {
		if rate > 0 {
			all = append(all, perSecond(rate)+" "+[]string{"range", "txn", "put", "delete", "watch", "lease", "other"}[i])
		}
	}
	return cmp.Or(strings.Join(all, ", "), "0")
}

func watchesText(w live.Watches) string {
	return fmt.Sprintf("%d in %s, %d slow, %s events/s", w.Watchers, output.Count(w.Streams, "stream"), w.Slow, perSecond(w.Events))
}

func leasesText(l live.Leases) string {
	return fmt.Sprintf("%s granted, %s renewed, %s revoked or expired", perSecond(l.Granted), perSecond(l.Renewed), perSecond(l.Revoked))
}
