package top

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAFastLinkGetsAPageAtOnce(t *testing.T) {
	t.Parallel()
	page := func(letter string) []string {
		return strings.Fields(strings.Repeat(strings.Repeat(letter, 199)+" ", 50))
	}
	for name, tc := range map[string]struct {
		answer, later time.Duration // after the question, and then until the next page
		want          bool
	}{
		"fast": {100 * time.Millisecond, 0, true}, "slow": {900 * time.Millisecond, 0, false}, "silent": {0, 0, false}, "an update": {time.Millisecond, burstTime, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var sent strings.Builder
			p := newPainter(&sent, 0)
			p.link = &link{first: time.Millisecond}
			p.link.wake(time.Now())
			if done, _ := p.paint(page("a"), 200, 50); done || !strings.HasSuffix(sent.String(), askStatus) {
				t.Fatalf("%s: sent %d bytes before the link was measured", name, sent.Len())
			}
			if time.Sleep(tc.answer); tc.answer > 0 {
				p.link.answered(time.Now())
			}
			time.Sleep(tc.later)
			if done, _ := p.paint(page("b"), 200, 50); done != tc.want || !done && sent.Len() > 2*DefaultBandwidth {
				t.Errorf("%s: done: %t, after %d bytes", name, done, sent.Len())
			}
			if time.Sleep(2 * time.Second); name == "slow" && (p.link.isAsking() || p.link.question(time.Now(), sampleBytes) != "") {
				t.Error("a slow link is asked again at once")
			}
			if tc.want && p.link.extra(time.Now()) > 0 {
				t.Error("the burst continues although the terminal no longer answers")
			}
		})
	}
}

func TestTheAnswerOfTheTerminalDoesNotReachTheShell(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &session{painter: &painter{link: &link{first: time.Millisecond, asked: time.Now()}}, keys: make(chan string), stop: func() {}}
		time.AfterFunc(5*time.Second, func() { s.keys <- "x\x1b["; s.keys <- "0n" })
		if s.end(); s.painter.link.isAsking() {
			t.Error("the answer was not read")
		}
		s.painter.link.asked = time.Now()
		s.end() // must not wait forever
	})
}
