package screen

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/test/support/pty"
)

// stage runs a display on an emulated terminal. It needs the clock of synctest.
type stage struct {
	hangingTerminal
	t       *testing.T
	display *display
	keys    chan string
	ended   chan error
	answer  time.Duration // after which the terminal answers askStatus; 0 means never

	// Only the goroutine of the display uses these.
	lines                 []string
	changed               bool
	drawings, completions int
	onKey                 func(key string) []string

	mu        sync.Mutex
	screen    pty.Emulator
	raw       strings.Builder
	writes    []spending
	suspended int
}

func newStage(t *testing.T, columns, rows int, link *link) *stage {
	s := &stage{t: t, keys: make(chan string, 100), ended: make(chan error, 1), screen: pty.NewEmulator(t, columns, rows)}
	s.display = newDisplay(s, s, 0)
	s.display.wire.link = link
	ctx, cancel := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	go func() { s.ended <- s.display.run(ctx); close(stopped) }()
	t.Cleanup(func() { cancel(); <-stopped; time.Sleep(time.Minute); close(s.keys) })
	return s
}

func (s *stage) Read(p []byte) (int, error) {
	typed, ok := <-s.keys
	if !ok {
		return 0, os.ErrClosed
	}
	return copy(p, typed), nil
}

func (s *stage) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.answer > 0 && strings.HasSuffix(string(p), askStatus) {
		time.AfterFunc(s.answer, func() { s.keys <- statusAnswer })
	}
	s.writes = append(s.writes, spending{time.Now(), len(p)})
	return io.MultiWriter(&s.raw, s.screen).Write(p)
}

func (s *stage) Size() (columns, rows int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.screen.Width(), s.screen.Height()
}

func (s *stage) Suspend() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.suspended++
	_, err := s.screen.WriteString("\x1b[r\x1b[2J")
	return err
}

func (s *stage) press(_ context.Context, key string) bool {
	if s.onKey != nil {
		s.lines, s.changed = s.onKey(key), true
	}
	return key == "q"
}

func (s *stage) draw(_ context.Context, _, rows int) []string {
	if !s.changed || len(s.lines) != rows {
		return nil
	}
	s.changed = false
	s.drawings++
	return slices.Clone(s.lines)
}

func (s *stage) tick(_ time.Time, complete bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if complete {
		s.completions++
	}
	if last := len(s.lines) - 1; s.suspended > 0 && complete && !slices.Contains(s.screen.Lines(), s.lines[last]) {
		s.t.Error("after Ctrl-Z, the page counts as complete before it is shown")
	}
}

// do runs fn in the goroutine of the display.
func (s *stage) do(fn func()) { s.display.post(s.t.Context(), fn); synctest.Wait() }

// update changes the lines without a key.
func (s *stage) update(lines []string) {
	s.do(func() { s.lines, s.changed = slices.Clone(lines), true })
}

// turn changes the lines with a key.
func (s *stage) turn(lines []string) {
	s.do(func() { s.onKey = func(string) []string { return slices.Clone(lines) } })
	s.keys <- "x"
	synctest.Wait()
}

// after waits, and returns the screen and everything that was sent.
func (s *stage) after(d time.Duration) (screen []string, raw string) {
	time.Sleep(d)
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return append(s.screen.Lines(), make([]string, s.screen.Height())...)[:s.screen.Height()], s.raw.String()
}

func (s *stage) shows(d time.Duration, want []string) (sent int) {
	s.t.Helper()
	got, raw := s.after(d)
	for i := range want {
		if withoutLooks(got[i]) != withoutLooks(want[i]) {
			s.t.Fatalf("row %d shows\n%q, want\n%q", i, got[i], want[i])
		}
	}
	return len(raw)
}

// busiestSecond returns the most bytes that were sent within a second.
func (s *stage) busiestSecond() (most int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, first := range s.writes {
		sum := 0
		for _, w := range s.writes[i:] {
			if w.at.Sub(first.at) <= time.Second {
				sum += w.bytes
			}
		}
		most = max(most, sum)
	}
	return most
}

func withoutLooks(l string) string {
	return strings.TrimRight(sequence().ReplaceAllString(strings.NewReplacer("1;36", "1", "7;1", "7").Replace(l), ""), " ")
}

// noise returns a page that has nothing in common with any other.
func noise(seed, columns, rows int) (lines []string) {
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	for range rows {
		row := make([]byte, columns)
		for i := range row {
			row[i] = byte('a' + random.IntN(26))
		}
		lines = append(lines, string(row))
	}
	return lines
}

func TestOnlyChangesAreSent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, list := newStage(t, 80, 24, nil), noise(1, 70, 100)
		page := func(offset, revision int) []string {
			return slices.Concat([]string{fmt.Sprint("revision ", revision)}, list[offset:offset+22], []string{"keys"})
		}
		s.update(page(0, 10))
		before := s.shows(time.Second, page(0, 10))
		s.update(page(0, 11))
		digit := s.shows(time.Second, page(0, 11))
		s.turn(page(1, 11))
		if scrolled := s.shows(time.Second, page(1, 11)); digit-before > 20 || scrolled-digit > 140 {
			t.Errorf("a digit takes %d bytes, and scrolling by one line %d", digit-before, scrolled-digit)
		}
	})
}

// The limit also holds after a key or a resize.
func TestNoSecondExceedsTheBandwidthAndThePageArrives(t *testing.T) {
	t.Parallel()
	for _, columns := range []int{80, 140, 2000} {
		synctest.Test(t, func(t *testing.T) {
			s, random := newStage(t, columns, 12, nil), rand.New(rand.NewPCG(3, 4))
			lines := make([]string, 12)
			for range 8 {
				for range 1 + random.IntN(5) { // keys, updates and copies follow each other before the page is complete
					for i := range lines {
						lines[i] = randomLine(random, columns)
					}
					[]func([]string){s.turn, s.update}[random.IntN(2)](lines)
					if random.IntN(5) == 0 {
						s.do(func() { s.display.copy(strings.Repeat("c", random.IntN(9000))) })
					}
					time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
				}
				s.shows(time.Duration(columns/40+20)*time.Second, lines)
			}
			if most := s.busiestSecond(); most > DefaultBandwidth {
				t.Errorf("%d bytes within a second", most)
			}
		})
	}
}

// randomLine returns a rendered line that often begins like another one.
func randomLine(random *rand.Rand, columns int) string {
	var l line
	for width := random.IntN(columns + 1); width > 0; width -= l[len(l)-1:].width() {
		words := []string{"a", "bc", " ", "   ", "─────", strings.Repeat(" ", 14), strings.Repeat("x", 12), "µ", "世"}[random.IntN(9)]
		l = append(l, piece{words, []look{plain, plain, faint, heading, selected}[random.IntN(5)]})
	}
	return strings.TrimRight(l.shortened(columns).render(Screen{Colour: true}), " ")
}

// The charts change faster than the link can send them.
func TestChartsDelayNeitherTheVerdictNorAKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, lastCharts := newStage(t, 200, 60, nil), map[string]bool{}
		for second := range 20 {
			lines := noise(second, 200, 60)
			clear(lines[:urgentLines])
			lines[0], lines[59] = fmt.Sprint("verdict ", second), "filter:"
			s.update(lines)
			screen, _ := s.after(budgetPeriod + 2*frameTime)
			lastCharts[screen[58]] = true
			if second > 3 && screen[0] != lines[0] { // the first page is sent as a whole
				t.Fatalf("second %d: the first row is %q", second, screen[0])
			}
			lines[59] = "filter: typed"
			s.turn(lines)
			if screen, _ := s.after(frameTime); second > 3 && screen[59] != lines[59] {
				t.Fatalf("second %d: the last row is %q", second, screen[59])
			}
		}
		if len(lastCharts) < 4 {
			t.Error("the other charts hold up the last one")
		}
	})
}

func TestOnlyAFastLinkGetsAPageAtOnce(t *testing.T) {
	t.Parallel()
	for answer, want := range map[time.Duration]bool{time.Millisecond: true, 1200 * time.Millisecond: false, 0: false} {
		synctest.Test(t, func(t *testing.T) {
			s := newStage(t, 200, 50, &link{})
			s.mu.Lock()
			s.answer = answer
			s.mu.Unlock()
			for page := range 3 {
				s.turn(noise(page, 200, 50))
				s.shows(10*time.Second, noise(page, 200, 50))
			}
			if most := s.busiestSecond(); most > DefaultBandwidth != want {
				t.Errorf("answer after %s: %d bytes within a second", answer, most)
			}
		})
	}
}

func TestAMultiplexerGetsOnlyAFewPagesAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, began := newStage(t, 200, 50, &link{multiplexed: true}), time.Now()
		for i := range 30 { // a key opens another page five times a second
			s.turn(noise(i, 200, 50))
			screen, raw := s.after(2 * frameTime)
			if i == 0 && !slices.Equal(screen, noise(0, 200, 50)) {
				t.Error("the first page has to wait")
			}
			if waiting := len(raw) - int(time.Since(began).Seconds()*DefaultBandwidth); waiting > unmeasuredBytes+DefaultBandwidth || strings.Contains(raw, askStatus) {
				t.Fatalf("after %s, %d bytes wait for a slow link, or the multiplexer was asked", time.Since(began), waiting)
			}
		}
	})
}

func TestTheShellWaitsForTheAnswerAndTheClipboard(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, 80, 24, &link{})
		s.update(noise(1, 10, 24))
		time.Sleep(frameTime)
		s.keys <- "q"
		s.after(time.Second)
		if len(s.ended) > 0 {
			t.Error("the view has ended before the answer")
		}
		s.keys <- statusAnswer
		s.after(time.Millisecond)
		if len(s.ended) == 0 {
			t.Error("the view has not ended after the answer")
		}

		s = newStage(t, 80, 24, nil)
		long := strings.Repeat("c", 2*DefaultBandwidth)
		s.do(func() { s.display.copy(long) })
		s.keys <- "q"
		if _, raw := s.after(5 * time.Second); len(s.ended) == 0 || !strings.Contains(raw, clipboard(long)) {
			t.Errorf("sent %d bytes", len(raw))
		}
	})
}

// Only cli.FullScreen changes the modes of the terminal, because it also restores them after a crash.
func TestThePageIsDrawnAgainAndNoModeIsChanged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, page := newStage(t, 80, 24, nil), noise(1, 80, 24)
		s.update(page)
		for _, key := range []string{"\x1a", "\f"} {
			s.shows(2*time.Second, page)
			_, _ = s.Write([]byte("\x1b[5;1Ha message of the kernel"))
			s.keys <- key
		}
		s.shows(2*time.Second, page)
		_, raw := s.after(0)
		if found := regexp.MustCompile(`\x1b\[([<=>]|\?[^7]).{0,8}`).FindString(raw); found != "" || s.suspended != 1 {
			t.Errorf("sent %q; suspended %d times", found, s.suspended)
		}
	})
}

func TestCharactersOfDisputedWidthAreEscaped(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"é世─…": "é世─…", "a👍🏽b": `a\U0001f44d\U0001f3fdb`, "a㉈b": `a\u3248b`} {
		if got := text(name).render(Screen{}); got != want || styled(name, advised).text != name {
			t.Errorf("%s: got %s, want %s, but no change in a command", name, got, want)
		}
	}
}

// A y at the end of a long paste must not count as the answer to a question that its beginning has opened.
func TestAPasteIsNotDrawnForEachKeyAndCompletesNoPage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, 80, 24, nil)
		s.turn(noise(1, 10, 24))
		for range 100 {
			s.keys <- strings.Repeat("x", 50)
			time.Sleep(frameTime / 10)
		}
		s.do(func() {
			if s.drawings > 100 || s.completions > 0 {
				t.Errorf("%d drawings; complete %d times", s.drawings, s.completions)
			}
		})
	})
}

func TestASelectedCommandStaysAsItIsInASCII(t *testing.T) {
	t.Parallel()
	const command = "etcdkit get 'a…b µs'"
	if got := commandLines(command, 0, 40)[0].highlighted(40).render(Screen{ASCII: true}); !strings.HasPrefix(got, "\x1b[7;1m"+command) {
		t.Errorf("got %q", got)
	}
}
