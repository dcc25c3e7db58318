package lookback

import (
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/output"
)

// clocks follows what etcd measures of the clocks of its peers. It probes each peer twice every 30 seconds.
type clocks struct {
	count int
	last  time.Time
	drift time.Duration // 0 if it is more than a day
	peer  string
}

func (c *clocks) add(e etcdlog.Event) {
	if e.Kind == etcdlog.ClockDrift {
		*c = clocks{c.count + 1, e.Time, e.Took, strings.Clone(e.Peer)}
	}
}

// note reports a difference that lasts. etcd also logs one if a single probe was slow.
func (c clocks) note(member string, now time.Time) []problem.Problem {
	if c.count < often || now.Sub(c.last) > time.Minute {
		return nil
	}
	by := "more than a day"
	if c.drift > 0 {
		by = output.Roughly(c.drift)
	}
	const next = "raft does not need equal clocks, but certificates and logs do; check the time service on both nodes:\n  timedatectl"
	return find(problem.Info, member, problem.ClocksDiffer, next, "its clock is %s ahead of the clock of member %s", by, output.Printable(c.peer))
}
