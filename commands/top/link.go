package top

import "time"

const (
	// askStatus makes a terminal answer when it has received everything before it (DSR 5 of ECMA-48).
	askStatus = "\x1b[5n"
	// statusKey stands for that answer among the keys.
	statusKey = "terminal status"
	// sampleBytes is the size of the smallest write that tells the speed of a link.
	sampleBytes = 1500
	// fastBandwidth is the least speed of a fast link, in bytes per second.
	fastBandwidth = 2 * DefaultBandwidth
	// burstBytes is what a fast link gets in addition within a second.
	burstBytes = 256 << 10
	// burstTime is how long after a key its page may take to be read from the cluster.
	burstTime = 3 * time.Second
	// slowPause is the time without questions after a slow answer.
	slowPause = 30 * time.Second
	// Before the shell gets the terminal, the view waits this long for the first answer, which may never come, or for a later one.
	firstAnswerTime, answerTime = 1500 * time.Millisecond, 10 * time.Second
)

// link measures the connection to the terminal, so that a fast one gets a new page at once. Updates never get more
// than the budget: tmux answers at once, even if its client is behind a slow link. A nil link is never fast.
type link struct {
	fast       bool
	first      time.Duration // of the answer to the first question, which measures no data; 0 before it
	asked, due time.Time     // of the open question; a fast link answers before due
	until      time.Time     // the end of the burst
	resume     time.Time     // of the questions
}

// roundTrip returns the time that the terminal needs for an answer, or 0 if it is unknown.
func (l *link) roundTrip() time.Duration {
	if l == nil {
		return 0
	}
	return l.first
}

// wake begins a burst, because the user waits for a new page.
func (l *link) wake(now time.Time) {
	if l != nil {
		l.until = now.Add(burstTime)
	}
}

// extra returns how many bytes may be sent in addition to the budget.
func (l *link) extra(now time.Time) int {
	if l == nil || !l.fast || now.After(l.until) || l.isAsking() && now.After(l.due) {
		return 0
	}
	return burstBytes
}

// question returns what measures the link after a write of this size, or "".
func (l *link) question(now time.Time, bytes int) string {
	if l == nil || l.isAsking() || l.first > 0 && (bytes < sampleBytes || now.After(l.until) || now.Before(l.resume)) {
		return ""
	}
	l.asked, l.due = now, now.Add(time.Duration(bytes)*time.Second/fastBandwidth)
	return askStatus
}

func (l *link) isAsking() bool { return l != nil && !l.asked.IsZero() }

// answered notes the answer of the terminal.
func (l *link) answered(now time.Time) {
	switch {
	case !l.isAsking():
		return
	case l.first == 0:
		l.first = max(1, now.Sub(l.asked))
	case now.After(l.due):
		l.fast, l.resume = false, now.Add(slowPause)
	default:
		l.fast = true
	}
	l.asked = time.Time{}
}

// awaitAnswer reads the answer to an open question, which would otherwise appear at the prompt of the shell.
func (s *session) awaitAnswer() {
	l := s.painter.link
	if !l.isAsking() {
		return
	}
	late := time.After(answerTime)
	if l.first == 0 {
		late = time.After(time.Until(l.asked.Add(firstAnswerTime)))
	}
	for l.isAsking() {
		select {
		case typed := <-s.keys:
			_ = s.decode(typed, false) // the view has ended for these keys
		case <-s.gone:
			return
		case <-late:
			return
		}
	}
}
