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
	p, now, random := newPainter(&out), time.Unix(0, 0), rand.New(rand.NewPCG(1, 2))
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
