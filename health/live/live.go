// Package live measures a cluster again and again. Each measurement is a health report, with the
// rates since the measurement before and the trend of the last minutes.
package live

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// window is the time that the series and the growth cover.
const window = 10 * time.Minute

// previewTime is the pause after a preview.
const previewTime = 500 * time.Millisecond

// Monitor measures one cluster. Run must not be called concurrently.
type Monitor struct {
	Access    ask.Access
	Endpoints []string // of the caller
	Options   cluster.Options
	// Patience is the minimum time that Run waits for a member that has become silent. With 0, it waits for the whole timeout.
	Patience time.Duration
	// Preview makes Run begin with a measurement that does not wait for a sample of the metrics.
	Preview bool
	// Check makes each measurement; nil means health.Check.
	Check func(context.Context, ask.Access, []string, cluster.Options) (verdict.Report, error)

	last   *Tick
	newest int64 // the last known revision
	own    ownRequests

	observations []observation
	members      map[uint64]*history // by member ID
}

// Tick is one measurement.
type Tick struct {
	verdict.Report
	Revision     int64   `json:"revision"` // the last known one if no member answers
	RevisionRate float64 `json:"revisionsPerSecond"`
	Growth       Growth  `json:"growth"`
	GrowthKnown  bool    `json:"-"`    // a member has been measured for long enough
	Load         []Load  `json:"load"` // of each member of Members, in the same order

	Preview bool     `json:"-"` // it has no rates yet
	Total   Load     `json:"-"` // the sums of all members
	Course  []Moment `json:"-"` // of the last Window, the newest last
	Events  []Event  `json:"-"` // the last maxEvents, the newest last

	// These are the last known values.
	clusterID uint64
	revisions map[uint64]int64 // by member
}

// Answered reports whether any member answered.
func (t *Tick) Answered() bool {
	return slices.ContainsFunc(t.Members, func(m cluster.Member) bool { return m.Reachable })
}

// ClusterID returns the ID of the cluster that has returned its member list last, or 0.
func (t *Tick) ClusterID() uint64 { return cmp.Or(t.Cluster.ID, t.clusterID) }

// FirstServing returns the lowest endpoint at which a client can read, or "".
func (t *Tick) FirstServing() (endpoint string) {
	for _, m := range t.Members {
		if m.Serves() && (endpoint == "" || m.Endpoint < endpoint) {
			endpoint = m.Endpoint
		}
	}
	return endpoint
}

// MostRecent returns the voter with the highest revision among those that answer, or nil.
func (t *Tick) MostRecent() (found *cluster.Member) {
	for i, m := range t.Members {
		if !m.Learner && m.Status != nil && (found == nil || m.Status.Revision > found.Status.Revision) {
			found = &t.Members[i]
		}
	}
	return found
}

// RefusesWrites reports whether the quota is used up: an alarm NOSPACE is armed.
func (t *Tick) RefusesWrites() bool { return slices.ContainsFunc(t.Members, refusesWrites) }

// measure checks the cluster once. An error means that no further measurement can succeed; a
// cluster that is unhealthy or does not answer is no error.
func (m *Monitor) measure(ctx context.Context, access ask.Access, preview bool) (*Tick, error) {
	opts := m.Options
	if m.last != nil {
		opts.Previous = &m.last.Facts
	}
	if preview {
		opts.Sample = 0
	}
	check := m.Check
	if check == nil {
		check = health.Check
	}
	report, err := check(ctx, access, m.Endpoints, opts)
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err != nil && !errors.Is(err, verdict.ErrUnhealthy) && !errors.Is(err, verdict.ErrUnknown):
		return nil, err
	}
	if m.Options.Shown != "" { // a person watches; programs get each measurement as it is
		m.steady(&report)
	}
	if preview { // the next measurement reports what is really missing
		report.Gaps = nil
	}
	tick := m.add(report)
	tick.Preview = preview
	return tick, nil
}

// Run measures at every interval until fn returns an error or ctx ends. After a slow measurement, it waits half an interval.
func (m *Monitor) Run(ctx context.Context, interval time.Duration, fn func(*Tick) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	access := Supervised(ctx, m.access(), m.Patience, m.Options.Timeout)
	var known []cluster.Member
	for preview := m.Preview; ; preview = false {
		next, least := time.Now().Add(interval), interval/2 // a very short period has no meaningful rates
		if preview {
			next, least = time.Time{}, previewTime
		}
		tick, err := m.measure(ctx, access(known), preview)
		if err != nil {
			return err
		}
		known = tick.Members
		if err := fn(tick); err != nil {
			return err
		}
		if err := sleep.For(ctx, max(time.Until(next), least)); err != nil {
			return err
		}
	}
}

// add returns the tick of a report, and keeps what the next one is compared with.
func (m *Monitor) add(report verdict.Report) *Tick {
	t := &Tick{Report: report, Load: make([]Load, len(report.Members))}
	known := m.members
	m.members = make(map[uint64]*history, len(report.Members)) // members that have left are forgotten
	for i, member := range report.Members {
		h := known[member.ID]
		if h == nil {
			h = &history{}
		}
		m.members[member.ID] = h
		h.add(report.Time, member)
		t.Load[i] = loadOf(report.Cluster, member, h, m.ownOf(report, member))
		if s := member.Status; s != nil {
			t.Revision = max(t.Revision, s.Revision)
		}
		if g, measured := h.growth(); measured {
			t.Growth, t.GrowthKnown = t.Growth.sooner(g), true
		}
	}
	if t.Revision == 0 {
		t.Revision = m.newest
	}
	m.newest, t.RevisionRate = t.Revision, m.revisionRate(t)
	t.continueFrom(m.last)
	m.last = t
	return t
}

// revisionRate returns the revisions per second since the last report.
func (m *Monitor) revisionRate(t *Tick) float64 {
	if m.last == nil {
		return 0
	}
	before, from := m.last.newestRevision()
	_, to := t.newestRevision()
	seconds := to.Sub(from).Seconds()
	if before == 0 || t.Revision < before || seconds <= 0 {
		return 0
	}
	return float64(t.Revision-before) / seconds
}

// newestRevision returns the highest revision of the members, or 0, and when it was read.
func (t *Tick) newestRevision() (revision int64, at time.Time) {
	at = t.Time
	for _, member := range t.Members {
		if s := member.Status; s != nil && s.Revision > revision {
			revision, at = s.Revision, cmp.Or(s.ReadAt, t.Time)
		}
	}
	return revision, at
}
