package top

import (
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/etcdkit/etcdkit/health"
)

func TestFramesAndChartsNeedNoUnicode(t *testing.T) {
	t.Parallel()
	lines, _ := Draw(cluster(), View{}, Screen{Columns: 100, Rows: 50, ASCII: true})
	if screen := strings.Join(lines, "\n"); !strings.Contains(screen, "+- Read time") || strings.ContainsFunc(screen, func(r rune) bool { return r > unicode.MaxASCII }) {
		t.Error(screen)
	}
}

func TestTheMembersSayHowToReadTheirRates(t *testing.T) {
	t.Parallel()
	shared := cluster()
	shared.Tick.Members[0].Metrics.PeerRoundTrips = []health.Trip{{To: "a3"}}
	for want, d := range map[string]Data{"bars: ": cluster(), "share their metrics": shared, "requests that fail": lost()} {
		if got := d.memberPane(View{}).left.plain(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestOneCharacterCannotBlockASlowLink(t *testing.T) {
	t.Parallel()
	if got := (line{{"a é x" + strings.Repeat("\u0301", 1000) + " b", plain}}).render(Screen{}); got != "a é ? b" {
		t.Errorf("got %d bytes", len(got))
	}
}

func TestLongNamesLeaveRoomForTheProblem(t *testing.T) {
	t.Parallel()
	const domain = ".c.my-company-production-4711.eu-central-1.compute.internal"
	d := cluster()
	for i := range d.Tick.Members {
		d.Tick.Members[i].Name += domain
	}
	d.Tick.Problems[0].Member += domain
	lines, _ := Draw(d, View{}, Screen{Columns: 80, Rows: 24})
	for _, want := range []string{"control-2: no answer;", "control-2  no answer: connection refused", "FSYNC P99"} {
		if screen := strings.Join(lines, "\n"); !strings.Contains(screen, want) {
			t.Errorf("want %q in\n%s", want, screen)
		}
	}
}

func TestTheVerdictIsSentBeforeTheCharts(t *testing.T) {
	t.Parallel()
	p := &painter{shown: make([]string, 40), next: 30}
	lines, first := slices.Repeat([]string{"chart"}, 40), ""
	lines[0] = "verdict"
	if p.addChanges(lines, func(change string) bool { first = change; return false }); !strings.Contains(first, "verdict") {
		t.Errorf("sent %q first", first)
	}
}
