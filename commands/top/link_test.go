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
			p.link = &link{quickest: time.Millisecond}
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
			if tc.want && p.link.room(time.Now(), 0) > 0 {
				t.Error("the burst continues although the terminal no longer answers")
			}
		})
	}
}

func TestTheAnswerOfTheTerminalDoesNotReachTheShell(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &session{painter: &painter{link: &link{quickest: time.Millisecond, asked: time.Now()}}, keys: make(chan string), stop: func() {}}
		time.AfterFunc(5*time.Second, func() { s.keys <- "x\x1b["; s.keys <- "0n" })
		if s.end(t.Context()); s.painter.link.isAsking() {
			t.Error("the answer was not read")
		}
		s.painter.link.asked = time.Now()
		s.end(t.Context()) // must not wait forever
	})
}

func TestALinkRecoversFromAStallAndFromALostAnswer(t *testing.T) {
	t.Parallel()
	l, now := &link{}, time.Unix(1000, 0)
	l.question(now, 1)
	if l.answered(now.Add(time.Minute)); l.roundTrip() > firstAnswerTime {
		t.Errorf("a round trip takes %s", l.roundTrip())
	}
	for range 2 { // the first answer is lost
		now = now.Add(time.Hour)
		if l.wake(now); l.question(now, sampleBytes) == "" {
			t.Fatal("the link is not measured")
		}
	}
	s := &session{painter: &painter{link: l}, typed: "\x1b", typedAt: now}
	if s.isEscapeKey(now.Add(2*frameTime)) || !s.isEscapeKey(now.Add(time.Second)) {
		t.Error("the beginning of the answer is a key, or Esc is never one")
	}
	if l.answered(now.Add(time.Millisecond)); !l.fast || l.roundTrip() != time.Millisecond {
		t.Errorf("got %+v", l)
	}
}

func TestAMultiplexerGetsOnlyAFewPagesAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var sent strings.Builder
		p, began := newPainter(&sent, 0), time.Now()
		p.link = &link{multiplexed: true}
		for i := range 100 { // a key opens another page five times a second
			p.link.wake(time.Now())
			p.turned = true
			page := strings.Fields(strings.Repeat(strings.Repeat(string(rune('a'+i%26)), 199)+" ", 50))
			if done, _ := p.paint(page, 200, 50); i == 0 && !done {
				t.Error("the first page has to wait")
			}
			if waiting := sent.Len() - int(time.Since(began).Seconds()*DefaultBandwidth); waiting > unmeasuredBytes+DefaultBandwidth {
				t.Fatalf("after %s, %d bytes wait for a slow link", time.Since(began), waiting)
			}
			time.Sleep(2 * frameTime)
		}
		if strings.Contains(sent.String(), askStatus) {
			t.Error("the multiplexer was asked for its status")
		}
	})
}
