package slowlog

import (
	"fmt"
	"strings"

	"github.com/etcdkit/etcdkit/health/slowlog"
	"github.com/etcdkit/etcdkit/internal/output"
)

// share is one kind of time in the slow requests.
type share struct {
	Class, Label string // the class selects the color on the page
	Percent      float64
}

// sharesOf leaves out what would be shown as 0%.
func sharesOf(s *slowlog.Shares) (shown []share) {
	if s == nil {
		return nil
	}
	add := func(class, name string, part float64) {
		if percent := 100 * part; percent > 0.5 {
			shown = append(shown, share{class, fmt.Sprintf("%.0f%% %s", percent, name), percent})
		}
	}
	add("raft", "raft", s.Raft)
	add("local", "commit or lock", s.Local)
	add("index", "index scan", s.Index)
	add("values", "reading values", s.Values)
	add("other", "other", s.Other)
	return shown
}

func describeShares(s *slowlog.Shares) string {
	var labels []string
	for _, part := range sharesOf(s) {
		labels = append(labels, part.Label)
	}
	return strings.Join(labels, ", ")
}

// memberLines returns the evidence of each member, if there are several.
func memberLines(p slowlog.Period) (lines []string) {
	if len(p.Members) < 2 {
		return nil
	}
	for _, m := range p.Members {
		line := m.Name + ": no traces of slow requests"
		if m.Shares != nil {
			line = fmt.Sprintf("%s: %s (%s)", m.Name, output.Seconds(m.Shares.Seconds), describeShares(m.Shares))
		}
		if m.CommitWaits > 0 {
			line += "; " + output.Count(int(m.CommitWaits), "commit wait")
		}
		if m.SlowSyncs > 0 {
			line += "; " + output.Count(int(m.SlowSyncs), "slow sync")
		}
		lines = append(lines, output.Printable(line))
	}
	return lines
}
