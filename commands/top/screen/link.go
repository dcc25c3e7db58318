package screen

import "time"

const (
	// askStatus makes a terminal answer when it has received everything before it (DSR 5 of ECMA-48).
	askStatus = "\x1b[5n"
	// statusAnswer is that answer.
	statusAnswer = "\x1b[0n"
	// sampleBytes is the size of the smallest write that tells the speed of a link.
	sampleBytes = 1500
	// fastBandwidth is the least speed of a fast link, in bytes per second.
	fastBandwidth = 2 * DefaultBandwidth
	// burstBytes is what a fast link gets in addition within a second.
	burstBytes = 256 << 10
	// unmeasuredBytes is the most that may wait for a link behind a multiplexer, if it is as slow as DefaultBandwidth.
	unmeasuredBytes = 4 * DefaultBandwidth
	// burstTime is how long after a key its page may take to be read from the cluster.
	burstTime = 3 * time.Second
	// slowPause is the time without questions after a slow answer.
	slowPause = 30 * time.Second
	// Before the shell gets the terminal, the view waits this long for the first answer, which may never come, or for a later one.
	firstAnswerTime, answerTime = 1500 * time.Millisecond, 10 * time.Second
)

// link measures the connection to the terminal, so that a fast one gets a new page at once. Updates never get more
// than the budget. A nil link is never fast.
type link struct {
	fast       bool
	quickest   time.Duration // of all answers; 0 before the first one, which measures no data
	asked, due time.Time     // of the open question; a fast link answers before due
	until      time.Time     // the end of the burst
	resume     time.Time     // of the questions

	// multiplexed means that a program such as tmux would answer in place of the user's terminal, so the link is not measured.
	multiplexed bool
	drained     time.Time // when a link of DefaultBandwidth has delivered everything
}

// roundTrip returns the time that the terminal needs for an answer, or 0 if it is unknown. A stall does not count.
func (l *link) roundTrip() time.Duration {
	if l == nil {
		return 0
	}
	return min(l.quickest, firstAnswerTime)
}

// wake begins a burst, because the user waits for a new page.
func (l *link) wake(now time.Time) {
	if l != nil {
		l.until = now.Add(burstTime)
	}
}

// room returns how many bytes may be sent now, if the budget allows these.
func (l *link) room(now time.Time, budgeted int) int {
	switch {
	case l == nil || now.After(l.until):
		return budgeted
	case l.multiplexed:
		return max(budgeted, unmeasuredBytes-int(max(0, l.drained.Sub(now).Seconds())*DefaultBandwidth))
	case !l.fast || (l.isAsking() && now.After(l.due)):
		return budgeted
	}
	return budgeted + burstBytes
}

// sent notes a write of this size.
func (l *link) sent(now time.Time, bytes int) {
	if l != nil {
		l.drained = now.Add(max(0, l.drained.Sub(now)) + time.Duration(bytes)*time.Second/DefaultBandwidth)
	}
}

// question returns what measures the link after a write of this size, or "".
func (l *link) question(now time.Time, bytes int) string {
	if l == nil || l.multiplexed || (l.isAsking() && (l.quickest == 0 || l.expects(now))) || (l.quickest > 0 && (bytes < sampleBytes || now.After(l.until) || now.Before(l.resume))) {
		return ""
	}
	l.asked, l.due = now, now.Add(time.Duration(bytes)*time.Second/fastBandwidth)
	return askStatus
}

func (l *link) isAsking() bool { return l != nil && !l.asked.IsZero() }

// expects reports whether the answer to an open question can still come.
func (l *link) expects(now time.Time) bool {
	return l.isAsking() && (now.Sub(l.asked) < firstAnswerTime || (l.quickest > 0 && now.Sub(l.asked) < answerTime))
}

// answered notes the answer of the terminal.
func (l *link) answered(now time.Time) {
	switch {
	case !l.isAsking():
		return
	case l.quickest == 0:
		l.quickest = now.Sub(l.asked)
	case now.After(l.due):
		l.fast, l.resume = false, now.Add(slowPause)
	default:
		l.fast = true
	}
	l.quickest, l.asked = max(1, min(l.quickest, now.Sub(l.asked))), time.Time{}
}
