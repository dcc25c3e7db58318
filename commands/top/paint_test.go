package top

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestASlowLinkGetsFewBytes(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	p, now := newPainter(&out), time.Unix(0, 0)
	p.now = func() time.Time { return now }
	lines := slices.Repeat([]string{strings.Repeat("x", 200)}, 60)
	const second = int(time.Second / frameTime)
	written := make([]int, second) // before each frame of the last second
	for done := false; !done; now = now.Add(frameTime) {
		var err error
		if done, err = p.paint(lines, 200, 60); err != nil {
			t.Fatal(err)
		}
		if n := out.Len() - written[len(written)-second]; n > 4096 {
			t.Fatalf("%d bytes within a second", n)
		}
		written = append(written, out.Len())
	}
	if out.Len() < 60*200 || len(written) < 3*second {
		t.Errorf("%d bytes in %d frames", out.Len(), len(written)-second)
	}
}

func TestOnlyChangedLinesAreWritten(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	p := newPainter(&out)
	for _, lines := range [][]string{{"a", "b"}, {"a", "c"}} {
		if done, err := p.paint(lines, 80, 2); !done || err != nil {
			t.Fatal(done, err)
		}
	}
	if want := "\x1b[2J\x1b[1;1H\x1b[Ka\x1b[2;1H\x1b[Kb\x1b[2;1H\x1b[Kc"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

// A line that the terminal wraps is erased and written as a whole.
func TestAWrappedLineIsWrittenAtOnce(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	p := newPainter(&out)
	for _, lines := range [][]string{{"aaaab", continued, "x"}, {"aaaac", continued, "x"}, {"aaaac", continued, "x"}, {"d", "e", "x"}} {
		if done, err := p.paint(lines, 4, 3); !done || err != nil {
			t.Fatal(done, err)
		}
	}
	want := "\x1b[2J\x1b[2;1H\x1b[K\x1b[1;1H\x1b[Kaaaab\x1b[3;1H\x1b[Kx\x1b[2;1H\x1b[K\x1b[1;1H\x1b[Kaaaac\x1b[1;1H\x1b[Kd\x1b[2;1H\x1b[Ke"
	if out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestLinesThatAlwaysChangeDoNotHoldUpTheOthers(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	p, now := newPainter(&out), time.Unix(0, 0)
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
	p, now := newPainter(&out), time.Unix(0, 0)
	p.now = func() time.Time { return now }
	page := func(letter string) []string { return slices.Repeat([]string{strings.Repeat(letter, 200)}, 60) }
	for done := false; !done; now = now.Add(time.Second) {
		done, _ = p.paint(page("a"), 80, 60)
	}
	out.Reset()
	p.turned = true
	if done, _ := p.paint(page("b"), 80, 60); done || !strings.HasPrefix(out.String(), "\x1b[1;1H\x1b[J\x1b[1;1H") {
		t.Errorf("done: %v, wrote %.20q", done, out.String())
	}
}

func TestAKeyGetsItsPageAtOnce(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	p, now := newPainter(&out), time.Unix(0, 0)
	p.now = func() time.Time { return now }
	turn := func(n int) bool {
		p.turned = true
		done, _ := p.paint(slices.Repeat([]string{fmt.Sprintf("%0200d", n)}, 40), 140, 40)
		return done
	}
	_, _ = p.paint(make([]string, 40), 140, 40)
	if now = now.Add(5 * time.Second); !turn(0) {
		t.Error("the page is incomplete")
	}
	const seconds = 20
	for n := range seconds * 10 { // somebody holds the key down
		now = now.Add(frameTime)
		turn(n + 1)
	}
	if most := seconds*bytesPerSecond + 140*40*bytesPerCell; out.Len() > most+100 {
		t.Errorf("%d bytes in %d s, want at most %d", out.Len(), seconds, most)
	}
}

func TestEachCopyIsSent(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	s := &session{Program: &Program{Screen: Screen{Columns: 80, Rows: 24}}, painter: newPainter(&out), shown: cluster()}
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
