package top

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/internal/output"
)

// chartFrame is the number of rows that a chart needs beside its bars: the title and the time axis.
const chartFrame = 2

// measure is what a chart shows.
type measure struct {
	title  string
	value  func(live.Moment) float64
	format func(float64) string
	unit   float64 // ratio between two units of the format
}

// charts returns charts with bars of this height side by side, as many as the screen has room for.
func (d Data) charts(s Screen, height int) []line {
	const leastWidth, between = 24, 3
	all := []measure{
		{"REVISIONS/S", func(m live.Moment) float64 { return m.Revisions }, perSecond, 1000},
		{"IN USE", func(m live.Moment) float64 { return m.InUseBytes }, func(v float64) string { return output.Bytes(int64(v)) }, 1024},
		{"READ TIME", func(m live.Moment) float64 { return m.ReadSeconds }, output.Seconds, 1000},
		{"READS/S", func(m live.Moment) float64 { return m.Reads }, perSecond, 1000},
	}
	all = all[:max(1, min(len(all), (s.Columns+between)/(leastWidth+between)))]
	width := (s.Columns+between)/len(all) - between
	lines := make([]line, height+chartFrame)
	for n, m := range all {
		for i, l := range m.chart(d.Tick.Course, s, width, height) {
			lines[i] = append(lines[i].pad(n*(width+between), false), l.cut(width)...)
		}
	}
	return lines
}

// chart returns the title, the bars with their scale, and the time axis. Every scale begins at 0.
func (m measure) chart(course []live.Moment, s Screen, width, height int) []line {
	const scaleWidth = len("500 MiB")
	series, now, high := make([]float64, len(course)), "-", 0.0
	for i, moment := range course {
		if series[i], now = m.value(moment), "-"; !math.IsNaN(series[i]) {
			now, high = m.format(series[i]), max(high, series[i])
		}
	}
	title, top := line{{m.title, strong}, {" " + now, plain}}, roundedUp(min(high, ceiling(series)), m.unit)
	if high > top {
		title = append(title, piece{" max " + m.format(high), faint})
	}
	upright, corner, stroke := "│", "└", "─"
	if s.ASCII {
		upright, corner, stroke = "|", "+", "-"
	}
	all, plot := []line{title}, max(1, width-scaleWidth-1)
	for row, bars := range barRows(peaks(series, plot), top, height, s.bars()) {
		scale := ""
		if row == 0 && high > 0 {
			scale = m.format(top)
		} else if height >= 4 && 2*row == height && high > 0 {
			scale = m.format(top / 2)
		}
		all = append(all, append(line{{scale, faint}}.pad(scaleWidth, true), piece{upright, faint}, piece{bars, advised}))
	}
	begin := ""
	if n := len(course); n > 1 { // a short course fills only the right end
		span := course[n-1].Time.Sub(course[0].Time) * time.Duration(max(plot, n)) / time.Duration(n-1)
		begin = "-" + output.Roughly(span.Round(5*time.Second))
	}
	axis := begin + strings.Repeat(stroke, max(0, plot-len(begin+"now"))) + "now"
	return append(all, append(line{{"0", faint}}.pad(scaleWidth, true), piece{corner + axis, faint}))
}

// roundedUp returns the top of a scale: 1, 2 or 5 times a power of ten, of a unit such as MiB.
func roundedUp(v, unit float64) float64 {
	if v <= 0 {
		return 1
	}
	power := math.Pow(unit, math.Floor(math.Log(v)/math.Log(unit)))
	for _, step := range []float64{1, 2, 5, 10, 20, 50, 100, 200, 500} {
		if v <= step*power {
			return step * power
		}
	}
	return unit * power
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

// barRows draws values from 0 to top as bars of several rows, the highest row first. A missing value has no bar.
func barRows(values []float64, top float64, height int, bars []rune) (all []string) {
	for row := height - 1; row >= 0; row-- {
		var b strings.Builder
		for _, v := range values {
			level := -1 // the highest part of the bar in this row
			if v > 0 {
				level = int(math.Ceil(min(v, top)/top*float64(height*len(bars)))) - 1 - row*len(bars)
			}
			if level < 0 {
				b.WriteByte(' ')
			} else {
				b.WriteRune(bars[min(level, len(bars)-1)])
			}
		}
		all = append(all, b.String())
	}
	return all
}
