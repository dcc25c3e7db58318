package screen

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/internal/output"
)

// lowestChart is the least number of rows in a chart.
const lowestChart = 3

// axisStep keeps the label of a time axis from changing with each update.
const axisStep = 5 * time.Second

// measure is what a chart shows.
type measure struct {
	title  string
	value  func(live.Moment) float64
	format func(float64) string
	unit   float64 // ratio between two units of the format
}

func revisionsMeasure() measure {
	return measure{"Revisions/s", func(m live.Moment) float64 { return m.Revisions }, perSecond, 1000}
}

func readsMeasure() measure {
	return measure{"Reads/s", func(m live.Moment) float64 { return m.Reads }, perSecond, 1000}
}

func readTimeMeasure() measure {
	return measure{"Read time", func(m live.Moment) float64 { return m.ReadSeconds }, output.Seconds, 1000}
}

func inUseMeasure() measure {
	return measure{"Database in use", func(m live.Moment) float64 { return m.InUseBytes }, func(v float64) string { return output.Bytes(int64(v)) }, 1024}
}

// measuresOf returns the charts below the list of a panel.
func measuresOf(p Panel) []measure {
	count := func(v float64) string { return strconv.Itoa(int(v)) }
	switch p {
	case Requests:
		return []measure{readsMeasure(), revisionsMeasure()}
	case Writers:
		return []measure{revisionsMeasure(), inUseMeasure()}
	case Watchers:
		return []measure{
			{"Watchers", func(m live.Moment) float64 { return m.Watchers }, count, 1000},
			{"Events/s", func(m live.Moment) float64 { return m.Events }, perSecond, 1000},
		}
	case Slow:
		return []measure{{"Highest p99", func(m live.Moment) float64 { return m.SlowestSeconds }, output.Seconds, 1000}, readTimeMeasure()}
	}
	return nil
}

// charts returns the first charts for which there is room, side by side. Their size is limited, because each update sends them again.
// It returns nil if even low ones do not fit.
func (d Data) charts(s Screen, room int, all ...measure) (lines []line) {
	const leastWidth, wideScreen, goodHeight, mostHeight = 28, 180, 4 + borderRows, 9 + borderRows
	if room < lowestChart+borderRows || len(all) == 0 {
		return nil
	}
	beside := min(2, max(1, s.Columns/leastWidth))
	if s.Columns >= wideScreen {
		beside = len(all)
	}
	rows := slices.Collect(slices.Chunk(all, beside))
	rows = rows[:min(len(rows), max(1, room/goodHeight))]
	if most := len(rows) * mostHeight; room > most+borderRows { // what is left is enough for another pane
		room = most
	}
	for n, row := range rows {
		height := (room - len(lines)) / (len(rows) - n)
		lines = append(lines, sideBySide(len(row), s.Columns, height, func(at, width int) []line {
			return row[at].chart(d.Tick.Course, s, width-borderColumns, height-borderRows).lines(s, width, height)
		})...)
	}
	return lines
}

// series returns the values of a course, the last one as text, and the highest one.
func (m measure) series(course []live.Moment) (series []float64, now string, high float64) {
	series, now = make([]float64, len(course)), "-"
	for i, moment := range course {
		series[i], now = m.value(moment), "-"
		if !math.IsNaN(series[i]) {
			now, high = m.format(series[i]), max(high, series[i])
		}
	}
	return series, now, high
}

// chart returns a pane with a curve, its scale and its period. Every scale begins at 0.
func (m measure) chart(course []live.Moment, s Screen, width, height int) pane {
	const scaleWidth = len("500 MiB")
	series, now, high := m.series(course)
	p, top := pane{title: titled(m.title, now)}, roundedUp(min(high, ceiling(series)), m.unit)
	if high > top {
		p.title = append(p.title, piece{"  max " + m.format(high), faint})
	}
	plot := max(1, width-scaleWidth-len(" |"))
	points := stretched(series, plot)
	for row, curve := range curveRows(peaks(points, plot), top, height) {
		scale := ""
		switch {
		case row == height-1:
			scale = "0"
		case high > 0 && (row == 0 || (height >= 5 && 2*row == height-1)):
			scale = m.format(top * float64(height-1-row) / float64(height-1))
			if row == 0 && high > top { // the spikes are clipped
				scale = ">" + strings.Replace(scale, " ", "", 1) // at most as wide as the other labels
			}
		}
		p.rows = append(p.rows, append(line{{scale, faint}}.pad(scaleWidth, true), piece{s.stroke(" ┤"), faint}, piece{s.stroke(curve), advised}))
	}
	if n := len(course); n > 1 {
		whole := course[n-1].Time.Sub(course[0].Time) * time.Duration(n*max(plot, len(points))) / time.Duration((n-1)*len(points))
		p.left, p.right = line{{output.Roughly(max(axisStep, whole.Round(axisStep))) + " ago", faint}}, line{{"now", faint}}
	}
	return p
}

// stretched repeats the values of a short series, so that it fills a width sooner. A few values still look like a few.
func stretched(series []float64, width int) []float64 {
	const mostRepeats = 3
	width = min(width, mostRepeats*len(series))
	if len(series) >= width {
		return series
	}
	all := make([]float64, width)
	for i := range all {
		all[i] = series[i*len(series)/width]
	}
	return all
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
		if usual := values[last*9/10]; usual > 0 && values[last] > spike*usual && !(series[len(series)-1] > headroom*usual) { // the present value is never clipped
			return headroom * usual
		}
	}
	return math.Inf(1)
}

// curveRows draws values from 0 to top as a line, the highest row first. A missing value interrupts the line.
func curveRows(values []float64, top float64, height int) (all []string) {
	grid := make([][]rune, height)
	for row := range grid {
		grid[row] = slices.Repeat([]rune{' '}, len(values))
	}
	before := -1 // the row of the previous value
	for x, v := range values {
		if math.IsNaN(v) {
			before = -1
			continue
		}
		row := int(math.Round((1 - min(max(v, 0), top)/top) * float64(height-1)))
		switch {
		case before < 0 || before == row:
			grid[row][x] = '─'
		case row < before:
			grid[before][x], grid[row][x] = '╯', '╭'
		default:
			grid[before][x], grid[row][x] = '╮', '╰'
		}
		for between := min(row, before) + 1; before >= 0 && between < max(row, before); between++ {
			grid[between][x] = '│'
		}
		before = row
	}
	for _, row := range grid {
		all = append(all, string(row))
	}
	return all
}
