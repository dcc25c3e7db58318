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

// overview fills the rows that the members and the problems leave with charts and the last events. The events get room first.
func (d Data) overview(s Screen, room int) []line {
	const lowest = lowestChart + borderRows
	events := min(len(d.Tick.Events), max(1, s.Rows/8))
	if events > 0 {
		events += borderRows
	}
	if room-events < lowest && room >= lowest+1+borderRows {
		events = room - lowest
	} else if room-events < lowest && room >= lowest && len(d.Tick.Events) <= 1 { // the only event is the start
		events = 0
	}
	charts := d.charts(s, room-events, revisionsMeasure(), readTimeMeasure(), readsMeasure(), inUseMeasure())
	if room -= len(charts); room <= borderRows {
		return charts
	}
	return append(charts, d.events(room-borderRows).lines(s, s.Columns, room)...)
}

// events returns the last events, the newest first.
func (d Data) events(most int) pane {
	p := pane{title: titled("Events", ""), rows: d.eventLines(d.Tick.Events[max(0, len(d.Tick.Events)-most):])}
	if p.rows == nil {
		p.rows = []line{{{"Nothing has happened since top was started.", faint}}}
	}
	return p
}

// eventLines returns a line for each event, the newest first.
func (d Data) eventLines(events []live.Event) (all []line) {
	for _, e := range slices.Backward(events) {
		all = append(all, line{{e.Time.Local().Format(time.TimeOnly) + "  ", faint}, styled(d.shortened(e.Text), lookOfSeverity(e.Severity))})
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
	return fmt.Sprintf("%s granted, %s renewed, %s ended", perSecond(l.Granted), perSecond(l.Renewed), perSecond(l.Revoked))
}
