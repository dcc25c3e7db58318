package slowlog

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
)

// The chart has a row for each series, and shades the slow periods. Its sizes are in the units of its viewBox in page.html.
const (
	chartWidth = 820.0
	rowHeight  = 44.0
	rowGap     = 8.0
)

type chart struct {
	Rows    []chartRow
	Periods []box
	Labels  []tick // of the periods, where there is room
	Ticks   []tick
}

type chartRow struct {
	series
	Bottom float64
	Bars   []box
}

type box struct {
	X, Y, W, H float64
	Title      string
}

type tick struct {
	X     float64
	Label string
}

func chartOf(f findings) (c chart) {
	stepWidth := chartWidth / float64(len(f.Timeline))
	for i, s := range seriesOf(f) {
		row := chartRow{series: s, Bottom: float64(i+1) * rowHeight}
		for step, count := range s.Counts {
			if count == 0 {
				continue
			}
			height := max(2, (rowHeight-rowGap)*float64(count)/float64(slices.Max(s.Counts)))
			title := fmt.Sprintf("%s from %s: %d", s.Name, output.Time(f.Timeline[step].From), count)
			row.Bars = append(row.Bars, box{X: float64(step)*stepWidth + 1, Y: row.Bottom - height, W: stepWidth - 2, H: height, Title: title})
		}
		c.Rows = append(c.Rows, row)
	}
	xOf := func(t time.Time) float64 {
		return max(0, min(chartWidth, t.Sub(f.Timeline[0].From).Seconds()/f.StepSeconds*stepWidth))
	}
	const letterWidth = 8
	free := 0.0
	for _, p := range f.Periods {
		name := p.Cause.Name()
		length := float64(letterWidth * (len(name) + 1))
		if x := min(xOf(p.From), chartWidth-length); x >= free {
			c.Labels = append(c.Labels, tick{X: x, Label: name})
			free = x + length
		}
		width := max(2, xOf(p.To)-xOf(p.From))
		c.Periods = append(c.Periods, box{X: xOf(p.From), W: width, H: rowHeight * float64(len(c.Rows)), Title: output.Printable(culprit(p))})
	}
	const maxTicks = 6
	for step := 0; step < len(f.Timeline); step += (len(f.Timeline) + maxTicks - 1) / maxTicks {
		c.Ticks = append(c.Ticks, tick{X: float64(step) * stepWidth, Label: f.Timeline[step].From.Local().Format("Jan 2 15:04:05")})
	}
	return c
}
