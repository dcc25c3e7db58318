package top

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/internal/output"
)

// overview fills the rows that the problems leave. The last event gets room first, then the charts, more events, the
// sums, the commands for the selected member, and the requests of each member.
func (d Data) overview(member string, s Screen, room int) []line {
	const chartFrame = 3 // the time span, the titles and the scales
	if room < 2 {
		return nil
	}
	events := min(max(1, s.Rows/8), len(d.Tick.Events), room-1)
	if spare := room - 1 - (chartFrame + 1); spare > 0 {
		events = min(events, spare)
	}
	left := room - 1 - events
	take := func(lines []line) []line {
		if len(lines) > left {
			return nil
		}
		left -= len(lines)
		return lines
	}
	charts := take(d.charts(s, max(1, min(s.Rows/10, left-chartFrame))))
	sums := d.sums(s.Columns)
	sums = take(sums[:min(len(sums), left)])
	var actions, requests []line
	if i := d.memberIndex(member); i >= 0 && s.Rows >= tallScreen {
		actions = take(d.actions(i, s.Columns))
	}
	if _, rows := d.loads(Requests); len(rows) > 0 && s.Rows >= tallScreen {
		titles, items := table{columnsOf(Requests), rows}.draw(s.Columns)
		requests = take(append([]line{nil, titles}, View{}.listed(items, s.Columns)...))
	}
	return slices.Concat(charts, requests, []line{nil}, sums, d.events(events+left), actions)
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

// charts returns charts of this height side by side, as many as the screen has room for.
func (d Data) charts(s Screen, height int) []line {
	const leastWidth, between = 17, 3
	all := []struct {
		title  string
		value  func(live.Moment) float64
		format func(float64) string
		zoomed bool // the scale begins at the smallest value, because the changes are small
	}{
		{"REVISIONS/S", func(m live.Moment) float64 { return m.Revisions }, perSecond, false},
		{"IN USE", func(m live.Moment) float64 { return m.InUseBytes }, func(v float64) string { return output.Bytes(int64(v)) }, true},
		{"READS/S", func(m live.Moment) float64 { return m.Reads }, perSecond, false},
		{"READ TIME", func(m live.Moment) float64 { return m.ReadSeconds }, func(v float64) string { return secondsOrDash(&v) }, false},
	}
	all = all[:max(1, min(len(all), (s.Columns+between)/(leastWidth+between)))]
	width := (s.Columns+between)/len(all) - between
	lines := make([]line, 1+height+2)
	course := d.Tick.Course
	if len(course) > 1 {
		span := course[len(course)-1].Time.Sub(course[0].Time).Round(time.Second)
		lines[0] = line{{"last " + output.Duration(span), faint}}.pad(len(all)*(width+between)-between, true)
		if math.IsNaN(course[0].Revisions) { // the first measurement has no rates
			course = course[1:]
		}
	}
	for n, c := range all {
		series, now, low, high := make([]float64, len(course)), "-", math.Inf(1), 0.0
		for i, m := range course {
			if series[i], now = c.value(m), "-"; !math.IsNaN(series[i]) {
				now, low, high = c.format(series[i]), min(low, series[i]), max(high, series[i])
			}
		}
		scale := "max " + c.format(high)
		if !c.zoomed || low > high {
			if low = 0; ceiling(series) < high {
				high = ceiling(series)
				scale += ", clipped at " + c.format(high)
			}
		} else if c.format(low) != c.format(high) {
			scale = c.format(low) + " to " + c.format(high)
		}
		column := slices.Concat([]line{{{c.title, strong}, {" " + now, plain}}}, chart(stretched(series, width), low, high, height, s.bars()), []line{line{{scale, faint}}.cut(width)})
		for i, l := range column {
			if n > 0 {
				lines[i+1] = lines[i+1].pad(n*(width+between), false)
			}
			lines[i+1] = append(lines[i+1], l...)
		}
	}
	return lines
}

// ceiling returns the top of a scale on which rare spikes do not flatten the usual values. It is infinite without such spikes.
func ceiling(series []float64) float64 {
	const spike, headroom = 10, 2 // multiples of the 90th percentile
	values := slices.Sorted(slices.Values(slices.DeleteFunc(slices.Clone(series), math.IsNaN)))
	if last := len(values) - 1; last > 0 {
		if usual := values[last*9/10]; usual > 0 && values[last] > spike*usual {
			return headroom * usual
		}
	}
	return math.Inf(1)
}

// stretched returns a series in so many values. If the series is shorter, its values are repeated.
func stretched(series []float64, width int) []float64 {
	all := peaks(series, width)
	if 0 < len(series) && len(series) < width {
		for i := range all {
			all[i] = series[i*len(series)/width]
		}
	}
	return all
}

// chart draws values from low to high as bars of several rows. A missing value is a dot.
func chart(values []float64, low, high float64, height int, bars []rune) (all []line) {
	for row := height - 1; row >= 0; row-- {
		var b strings.Builder
		for _, v := range values {
			level := 0 // the highest part of the bar in this row
			if v > low {
				level = int(math.Ceil((min(v, high)-low)/(high-low)*float64(height*len(bars)))) - 1
			}
			switch level -= row * len(bars); {
			case level < 0:
				b.WriteByte(' ')
			case math.IsNaN(v):
				b.WriteByte('.')
			default:
				b.WriteRune(bars[min(level, len(bars)-1)])
			}
		}
		all = append(all, line{{b.String(), advised}})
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
