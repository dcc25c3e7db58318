package lookback

import (
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
)

// shortestStall is etcd's default election timeout, and the time from which it reports a slow sync.
const shortestStall = time.Second

// period is a time in which the member was blocked.
type period struct{ from, to time.Time }

// touches reports whether two periods belong to one event. The requests that have waited for it end a little later.
func (p period) touches(other period) bool {
	const margin = time.Second
	return !p.from.After(other.to.Add(margin)) && !other.from.After(p.to.Add(margin))
}

// stalls finds the periods in which a member has served nobody. One stall causes many messages.
type stalls struct {
	periods []period // in the order of their ends
	defrags []period
}

func (s *stalls) add(e etcdlog.Event) {
	p := period{from: e.Time.Add(-e.Took), to: e.Time}
	switch {
	case e.Kind == etcdlog.Defrag:
		s.defrags = append(s.defrags, p)
	case showsStall(e):
		for len(s.periods) > 0 && s.periods[len(s.periods)-1].touches(p) {
			last := len(s.periods) - 1
			if s.periods[last].from.Before(p.from) {
				p.from = s.periods[last].from
			}
			s.periods = s.periods[:last]
		}
		s.periods = append(s.periods, p)
	}
}

// showsStall reports whether a message proves that the member was blocked.
//
// A large read is slow by itself, and delays only its client. A read without an answer has failed, as all do while the
// quorum is lost: that is one outage, and not many stalls.
func showsStall(e etcdlog.Event) bool {
	if e.Took < shortestStall {
		return false
	}
	if e.Kind == etcdlog.SlowApply {
		hasReadOneKey := !e.Request.IsRange && e.Request.Bytes > 0
		return e.Request.IsWrite || hasReadOneKey
	}
	return e.Kind == etcdlog.SlowSync || e.Kind == etcdlog.LateHeartbeat
}

// unplanned returns the ends of the stalls that no defragmentation has caused, and the length of the longest.
func (s stalls) unplanned() (ends []time.Time, longest time.Duration) {
	for _, p := range s.periods {
		if !slices.ContainsFunc(s.defrags, p.touches) {
			ends = append(ends, p.to)
			longest = max(longest, p.to.Sub(p.from))
		}
	}
	return ends, longest
}
