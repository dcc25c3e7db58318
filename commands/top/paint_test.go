package top

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyChangedCharactersAreWritten(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	p, now := newPainter(&out, DefaultBandwidth), time.Unix(0, 0)
	p.now = func() time.Time { return now }
	for _, step := range []struct {
		after      time.Duration
		line, want string
	}{
		{0, "revision 10", "\x1b[2J\x1b[1;1Ha\x1b[2;1Hrevision 10"},
		{time.Second, "revision 11", "\x1b[2;11H1"},
		{rewriteEvery, "revision 12", "\x1b[2;1H\x1b[Krevision 12"},
		{time.Second, "revision 13", "\x1b[2;11H3"},
		{time.Second, "revision 世", "\x1b[2;1H\x1b[K\x1b[?7lrevision 世\x1b[?7h"},
		{time.Second, "revision 14", "\x1b[2;1H\x1b[Krevision 14"},
	} {
		out.Reset()
		now = now.Add(step.after)
		if done, err := p.paint([]string{"a", step.line}, 80, 2); !done || err != nil || out.String() != step.want {
			t.Errorf("done: %v, %v; got %q, want %q", done, err, out.String(), step.want)
		}
	}
}

// A line that the terminal wraps is erased and written as a whole.
func TestAWrappedLineIsWrittenAtOnce(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	p := newPainter(&out, DefaultBandwidth)
	for _, lines := range [][]string{{"aaaab", continued, "x"}, {"aaaac", continued, "x"}, {"aaaac", continued, "x"}, {"d", "e", "x"}} {
		if done, err := p.paint(lines, 4, 3); !done || err != nil {
			t.Fatal(done, err)
		}
	}
	want := "\x1b[2J\x1b[2;1H\x1b[K\x1b[1;1H\x1b[Kaaaab\x1b[3;1Hx\x1b[2;1H\x1b[K\x1b[1;1H\x1b[Kaaaac\x1b[1;1H\x1b[Kd\x1b[2;1H\x1b[Ke"
	if out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestLinesThatAlwaysChangeDoNotHoldUpTheOthers(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	p, now := newPainter(&out, DefaultBandwidth), time.Unix(0, 0)
	p.now = func() time.Time { return now }
	const rows = 40
	lines := slices.Repeat([]string{""}, rows)
	lines[rows-1] = "the last line"
	for frame := range 200 {
		for i := range rows - 1 {
			lines[i] = fmt.Sprintf("%0200d", frame)
		}
		if _, err := p.paint(lines, 200, rows); err != nil {
			t.Fatal(err)
		}
		now = now.Add(frameTime)
	}
	if !strings.Contains(out.String(), lines[rows-1]) {
		t.Error("the last line was never written")
	}
}

func TestTwoPagesAreNeverMixed(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	p, now := newPainter(&out, DefaultBandwidth), time.Unix(0, 0)
	p.now = func() time.Time { return now }
	page := func(letter string) []string { return slices.Repeat([]string{strings.Repeat(letter, 200)}, 60) }
	for done := false; !done; now = now.Add(2 * time.Second) {
		done, _ = p.paint(page("a"), 80, 60)
	}
	out.Reset()
	p.turned = true
	if done, _ := p.paint(page("b"), 80, 60); done || !strings.HasPrefix(out.String(), "\x1b[1;1H\x1b[J\x1b[1;1H") {
		t.Errorf("done: %v, wrote %.20q", done, out.String())
	}
}

// A screen that is erased without room for its new lines would stay empty for a second.
func TestTheOldPageStaysUntilThereIsRoom(t *testing.T) {
	t.Parallel()
	for name, columns := range map[string]int{"a key": 80, "a new size": 81} {
		var out strings.Builder
		p := newPainter(&out, DefaultBandwidth)
		p.now = func() time.Time { return time.Unix(0, 0) }
		_, _ = p.paint(slices.Repeat([]string{strings.Repeat("a", 80)}, 40), 80, 40)
		out.Reset()
		p.turned = true
		if done, _ := p.paint(slices.Repeat([]string{strings.Repeat("b", 80)}, 40), columns, 40); done || strings.Contains(out.String(), "J") || out.Len() > 7*120 {
			t.Errorf("after %s: done: %v, wrote %.20q", name, done, out.String())
		}
	}
}

func TestEachCopyIsSent(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	s := &session{Program: &Program{Screen: Screen{Columns: 80, Rows: 24}}, painter: newPainter(&out, DefaultBandwidth), shown: cluster()}
	for _, keys := range []string{"ay", "y"} {
		out.Reset()
		if _, err := s.press(t.Context(), keys, true); err != nil {
			t.Fatal(err)
		}
		if _, err := s.painter.paint([]string{""}, 80, 1); err != nil || !strings.Contains(out.String(), clipboard(s.view.offer.command)) {
			t.Errorf("after %q: %v, sent %q", keys, err, out.String())
		}
	}
}

func TestATypedCharacterAppearsWhileALargePageArrives(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	p := newPainter(&out, DefaultBandwidth)
	p.now = func() time.Time { return time.Unix(0, 0) }
	lines := slices.Repeat([]string{strings.Repeat("a", 20)}, 400)
	_, _ = p.paint(lines, 80, len(lines))
	for _, row := range []int{3, len(lines) - 1} {
		out.Reset()
		p.turned, lines[row] = true, "filter: what the user has typed"
		if _, _ = p.paint(lines, 80, len(lines)); !strings.Contains(out.String(), "typed") {
			t.Errorf("row %d was not sent", row)
		}
	}
}

func TestACopyIsSentBeforeTheViewEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		p := newPainter(&out, DefaultBandwidth)
		p.budget.spend(time.Now(), p.budget.limit)
		p.copied = "etcdkit health"
		if err := p.sendCopy(t.Context()); err != nil || out.String() != clipboard("etcdkit health") {
			t.Errorf("sent %q, %v", out.String(), err)
		}
	})
}
