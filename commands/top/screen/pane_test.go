package screen

import (
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/etcdkit/etcdkit/health/cluster"
)

func TestFramesAndChartsNeedNoUnicode(t *testing.T) {
	t.Parallel()
	lines, _ := drawScreen(threeMembers(), viewState{}, Screen{Columns: 100, Rows: 50, ASCII: true})
	if screen := strings.Join(lines, "\n"); !strings.Contains(screen, "+- Read time") || strings.ContainsFunc(screen, func(r rune) bool { return r > unicode.MaxASCII }) {
		t.Error(screen)
	}
}

func TestTheMembersSayHowToReadTheirRates(t *testing.T) {
	t.Parallel()
	shared := threeMembers()
	shared.Tick.Members[0].Metrics.PeerRoundTrips = []cluster.Trip{{To: "a3"}}
	for want, d := range map[string]Data{"bars: ": threeMembers(), "share one process": shared, "requests that fail": lost()} {
		if got := d.memberPane(viewState{}, Screen{Columns: 80}, nil, nil).left.plain(); !strings.Contains(got, want) {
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

func TestWideNamesLeaveRoomForTheProblem(t *testing.T) {
	t.Parallel()
	const domain = ".c.my-company-production-4711.eu-central-1.compute.internal"
	d := threeMembers()
	for i := range d.Tick.Members {
		d.Tick.Members[i].Name += domain
	}
	d.Tick.Problems[0].Member += domain
	lines, _ := drawScreen(d, viewState{}, Screen{Columns: 80, Rows: 24})
	for _, want := range []string{"control-2: no answer;", "control-2  no answer: connection refused", "FSYNC P99"} {
		if screen := strings.Join(lines, "\n"); !strings.Contains(screen, want) {
			t.Errorf("want %q in\n%s", want, screen)
		}
	}
}

func TestShortNamesStayDistinct(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	for i, region := range []string{"1", "2", "3"} {
		d.Tick.Members[i].Name = "etcd.eu-west-" + region + ".prod.example.com"
	}
	if got := d.shortened("etcd.eu-west-2.prod.example.com is the leader"); got != "etcd.eu-west-2 is the leader" {
		t.Error(got)
	}
}

func TestTheNamesOfFieldsStandOut(t *testing.T) {
	t.Parallel()
	var names []string
	for _, l := range fieldLines("spec:\n  - image: a:1\n  - plain\n", 80) {
		for _, p := range l {
			if p.look == advised {
				names = append(names, p.text)
			}
		}
	}
	if !slices.Equal(names, []string{"spec:", "image:"}) {
		t.Error(names)
	}
}
