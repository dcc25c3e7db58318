package top

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/testing/pty"
)

func TestScrollingSendsOnlyTheNewLines(t *testing.T) {
	t.Parallel()
	const rows, listed = 40, 36
	var out strings.Builder
	p, now, random := newPainter(&out, DefaultBandwidth), time.Unix(0, 0), rand.New(rand.NewPCG(1, 2))
	p.now = func() time.Time { return now }
	for step, offset := 0, 1000; step < 50; step++ {
		by := random.IntN(21) - 10
		offset += by
		lines := []string{"head", ""}
		for i := range listed {
			lines = append(lines, fmt.Sprintf("%050d%50s", offset+i, "Running"))
		}
		lines = append(lines, fmt.Sprint(5000-offset, " more lines"), "keys")
		before := out.Len()
		now, p.turned = now.Add(time.Minute), true
		if done, err := p.paint(lines, 140, rows); !done || err != nil {
			t.Fatal(done, err)
		}
		if got := pty.Replay(out.String()); len(got) < rows || !slices.Equal(got[:rows], lines) {
			t.Fatalf("after scrolling by %d, the terminal shows\n%s", by, strings.Join(got, "\n"))
		}
		if sent := out.Len() - before; step > 0 && sent > 80*(max(by, -by)+1) {
			t.Errorf("scrolling by %d takes %d bytes", by, sent)
		}
	}
}

// timedWriter fails a test if it gets more than DefaultBandwidth within a second.
type timedWriter struct {
	strings.Builder
	t      *testing.T
	now    time.Time
	writes []spending
}

func (w *timedWriter) WriteString(s string) (int, error) {
	w.writes = append(w.writes, spending{w.now, len(s)})
	sum := 0
	for _, write := range w.writes {
		if w.now.Sub(write.at) <= time.Second {
			sum += write.bytes
		}
	}
	if sum > DefaultBandwidth {
		w.t.Fatalf("%d bytes within a second", sum)
	}
	return w.Builder.WriteString(s)
}

// randomLine returns a rendered line that often begins like another one.
func randomLine(random *rand.Rand, columns int) string {
	var l line
	for width := random.IntN(columns + 1); l.width() < width; {
		words := []string{"a", "bc", " ", "   ", "─────", strings.Repeat(" ", 14), strings.Repeat("x", 12), "µ"}[random.IntN(8)]
		l = append(l, piece{words, []look{plain, plain, faint, heading, selected}[random.IntN(5)]})
	}
	return strings.TrimRight(l.shortened(columns).render(Screen{Colour: true}), " ")
}

func TestNoSecondExceedsTheBandwidthAndThePageArrives(t *testing.T) {
	t.Parallel()
	random, out := rand.New(rand.NewPCG(3, 4)), &timedWriter{t: t}
	p := newPainter(out, DefaultBandwidth)
	p.now = func() time.Time { return out.now }
	for round := range 60 {
		columns, rows := []int{80, 80, 140, 2000}[round/4%4], 12
		lines := make([]string, rows)
		for range 1 + random.IntN(5) { // keys, updates and copies follow each other before the page is complete
			for i := range lines {
				lines[i] = randomLine(random, columns)
			}
			if p.turned = random.IntN(2) == 0; random.IntN(10) == 0 {
				p.copied = strings.Repeat("c", random.IntN(9000))
			}
			_, _ = p.paint(lines, columns, rows)
			out.now = out.now.Add(time.Duration(random.IntN(300)) * time.Millisecond)
		}
		for done, frames := false, 0; !done; out.now = out.now.Add(frameTime) {
			if done, _ = p.paint(lines, columns, rows); frames > 1000 {
				t.Fatal("the page never arrives")
			}
			frames++
		}
		got := append(pty.Replay(out.String()), make([]string, rows)...)
		for i, l := range lines {
			if want := append(pty.Replay(l), "")[0]; got[i] != want {
				t.Fatalf("round %d, row %d shows\n%q, want\n%q", round, i, got[i], want)
			}
		}
		out.Reset()
		for i, l := range got[:rows] { // the next round begins with this screen, without its history
			out.Builder.WriteString(moveTo(i) + l)
		}
	}
}
