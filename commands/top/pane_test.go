package top

import (
	"strings"
	"testing"
	"unicode"

	"github.com/etcdkit/etcdkit/health"
)

func TestFramesAndChartsNeedNoUnicode(t *testing.T) {
	t.Parallel()
	lines, _ := Draw(cluster(), View{}, Screen{Columns: 100, Rows: 50, ASCII: true})
	if screen := strings.Join(lines, "\n"); !strings.Contains(screen, "+- Read time") || strings.ContainsFunc(screen, func(r rune) bool { return r > unicode.MaxLatin1 }) {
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
