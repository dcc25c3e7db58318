package top

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/live"
)

func TestAYoungChartFillsItsWidthAndClipsASpike(t *testing.T) {
	t.Parallel()
	d := Data{Tick: &live.Tick{}}
	for i, rate := range []float64{274, 1, 2, 2} {
		d.Tick.Course = append(d.Tick.Course, live.Moment{Time: time.Unix(int64(2*i), 0), Revisions: rate})
	}
	var got []string
	for _, l := range d.charts(Screen{Columns: 24}, 1) {
		got = append(got, strings.TrimSpace(l.plain()))
	}
	if want := "last 6 s\nREVISIONS/S 2.0\n██████▂▂▂▂▂▂▄▄▄▄▄▄▄▄▄▄▄▄\nmax 274, clipped at 4.0"; strings.Join(got, "\n") != want {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), want)
	}
}
