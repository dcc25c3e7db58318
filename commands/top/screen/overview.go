package screen

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/output"
)

// overview fills the rows that the members and the problems leave. The events get room first, then the charts. A large
// screen also shows the details of a member. There, problems take their rows from the charts, so the other panes keep their places.
func (d Data) overview(s Screen, room int, member string) []line {
	const lowest, leastDetails, allDetails, wide, high = lowestChart + borderRows, 8 + borderRows, 12 + borderRows, 120, 33
	measures := []measure{revisionsMeasure(), readTimeMeasure(), inUseMeasure(), readsMeasure()}
	if s.Columns >= wide && s.Rows >= high && room >= leastDetails && len(d.Tick.Members) > 0 {
		all := d.charts(s, room-max(allDetails, 3*s.Rows/8), measures...)
		height := room - len(all)
		return append(all, sideBySide(2, s.Columns, height, func(at, width int) []line {
			var p pane
			if at == 0 {
				p = d.details(member)
			} else {
				p = d.events(width - borderColumns)
			}
			p.rows = p.rows[:min(len(p.rows), height-borderRows)]
			return p.lines(s, width, height)
		})...)
	}
	events := d.events(pane{}.inner(s))
	needed := min(len(events.rows), max(2, s.Rows/8)) + borderRows
	if d.Tick.Verdict != verdict.Healthy && len(d.Tick.Events) > 1 { // what has happened matters more than the charts
		needed = min(len(events.rows)+borderRows, room)
	} else if room-needed < lowest && room >= lowest+1+borderRows {
		needed = room - lowest
	} else if room-needed < lowest && room >= lowest && len(d.Tick.Events) <= 1 { // the only event is the start
		needed = 0
	}
	all := d.charts(s, room-needed, measures...)
	room -= len(all)
	if room <= borderRows {
		return all
	}
	events.rows = events.rows[:min(len(events.rows), room-borderRows)]
	return append(all, events.lines(s, s.Columns, room)...)
}

// details returns the values of the member with this label, or else of the leader.
func (d Data) details(member string) pane {
	i := d.memberIndex(member)
	if i < 0 {
		i = max(0, d.memberIndex(d.Tick.Cluster.Leader))
	}
	m, facts := d.Tick.Members[i], d.memberFacts(i)
	facts[0] = fact{"ID", m.IDHex} // the title has the name
	return pane{title: titled("Member", d.shortened(m.Label())), rows: factRows(facts)}
}

// factRows returns one row for each fact, so that the rows of a pane keep their places.
func factRows(facts []fact) (all []line) {
	for _, f := range facts {
		if f.value != "" {
			all = append(all, line{{padded(f.name, factWidth), faint}, styled(f.value, plain)})
		}
	}
	return all
}

// sideBySide joins n panes of the same height.
func sideBySide(n, width, height int, draw func(at, width int) []line) []line {
	joined := make([]line, height)
	for at := range n {
		for i, l := range draw(at, (width-joined[0].width())/(n-at)) {
			joined[i] = append(joined[i], l...)
		}
	}
	return joined
}

// events returns the events, the newest first.
func (d Data) events(width int) pane {
	p := pane{title: titled("Events", ""), rows: d.eventLines(d.Tick.Events, width)}
	if p.rows == nil {
		p.rows = []line{{{"Nothing has happened since top was started.", faint}}}
	}
	return p
}

// eventLines returns the lines of events, the newest first.
func (d Data) eventLines(events []live.Event, width int) (all []line) {
	for _, e := range slices.Backward(events) {
		lead := line{{e.Time.Local().Format(time.TimeOnly) + "  ", faint}}
		for _, l := range wrap(d.shortened(e.Text), lookOfSeverity(e.Severity), 0, width-lead.width()) {
			all, lead = append(all, slices.Concat(lead, l)), line{}.pad(lead.width(), false)
		}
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
