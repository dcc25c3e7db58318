package screen

import (
	"testing"
	"time"
)

func TestALinkRecoversFromAStallAndFromALostAnswer(t *testing.T) {
	t.Parallel()
	l, now := &link{}, time.Unix(1000, 0)
	l.question(now, 1)
	l.answered(now.Add(time.Minute))
	if l.roundTrip() > firstAnswerTime {
		t.Errorf("a round trip takes %s", l.roundTrip())
	}
	for range 2 { // the first answer is lost
		now = now.Add(time.Hour)
		l.wake(now)
		if l.question(now, sampleBytes) == "" {
			t.Fatal("the link is not measured")
		}
	}
	l.answered(now.Add(time.Millisecond))
	if !l.fast || l.roundTrip() != time.Millisecond {
		t.Errorf("got %+v", l)
	}
}
