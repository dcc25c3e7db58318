package screen

import "slices"

// urgentLines is the number of lines at the top that never wait for the others: the verdict, the members and the worst problem.
const urgentLines = 14

// pacer decides which changed lines are drawn now. On a slow link, the charts of a large screen would otherwise delay the verdict and
// the answer to a key.
type pacer struct {
	wanted, shown []string
	asked         []bool // the lines that a key has changed
	next          int    // the line to begin with, so that lines that always change do not hold up the others
}

// want sets what the screen should show. byKey means that the user waits for these changes.
func (p *pacer) want(lines []string, byKey bool) {
	if len(lines) != len(p.wanted) {
		*p = pacer{wanted: make([]string, len(lines)), shown: make([]string, len(lines)), asked: make([]bool, len(lines))}
	}
	for i, l := range lines {
		p.asked[i] = p.asked[i] || (byKey && l != p.wanted[i])
	}
	p.wanted = lines
}

// isDone reports whether all lines are drawn.
func (p *pacer) isDone() bool { return slices.Equal(p.wanted, p.shown) }

// advance draws the lines that the user waits for, and as many others as fit into room bytes. A line counts with its whole size,
// although only its changes are sent. One that exceeds longest is drawn as soon as that much is free.
func (p *pacer) advance(room, longest int) {
	draw := func(i int) {
		room -= len(p.wanted[i])
		p.shown[i] = p.wanted[i]
	}
	for i, asked := range p.asked {
		if asked {
			draw(i)
		}
	}
	clear(p.asked)
	urgent, first := min(len(p.wanted)/4, urgentLines), p.next
	for n := -urgent; n < len(p.wanted); n++ {
		i := n + urgent
		if n >= 0 {
			i = (first + n) % len(p.wanted)
			p.next = i
		}
		if p.wanted[i] == p.shown[i] {
			continue
		}
		if min(len(p.wanted[i]), longest) > room {
			return
		}
		draw(i)
	}
}
