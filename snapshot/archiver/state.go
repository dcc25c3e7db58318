package archiver

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/follower"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

const (
	// leastLog is the size of the log up to which it never requires a new base. Otherwise, a small cluster would
	// get one every few minutes.
	leastLog = 64 << 20
	// noBase is the reason for a base after a gap.
	noBase = "the last part of the change log has no base"
	// authPause is the shortest time between two bases because of changed users or roles.
	authPause = 10 * time.Minute
)

// Status describes a run.
type Status struct {
	Active  bool // it holds the lock
	Standby bool // it has found that another run is active

	Revision int64 // with which the archive ends
	Lag      int64 // number of revisions that are not archived yet
	// CompleteUntil is the moment up to which every change is archived. It is zero if it is unknown.
	CompleteUntil time.Time

	// These are of this run.
	Segments int
	Bytes    int64 // stored size of the segments
	Gaps     int

	SpoolSegments int // segments that wait for the repository
	SpoolBytes    int64
}

// state is shared by the goroutines of an archiver.
type state struct {
	mu        sync.Mutex
	status    Status
	cluster   string // its ID
	lineage   string
	live      archive.Mark            // the newest one, archived or not
	since     archive.Mark            // the first one of the same revision
	reached   int64                   // revision of the cluster; during an upload, it is newer than live
	endpoint  string                  // of the watched member
	memberID  uint64                  // of the watched member, which can have several endpoints
	interrupt func()                  // ends the watch
	stray     *repository.Manifest    // a regular base that does not belong to the log
	apart     string                  // the last lineage whose log the cluster did not continue
	onApart   context.CancelCauseFunc // see untilApart; it can be nil
	lastTxn   string                  // fingerprint of the transaction with which the log ends, "" if it is unknown
	proof     archive.ContentProof    // of the same transaction
	previous  string                  // SHA-256 of the segment with which the log ends, "" after a base
	timing    *archive.Timing         // at the end of the log, nil if it is unknown
	changed   chan struct{}           // has a value if a status report is due

	// For the proof that a new backup belongs to the lineage.
	lock      string // key of this run's lock
	following bool   // the cluster continues the end of the log

	// For the decision whether a new base is due.
	base     *repository.Manifest // nil if there is none from which the log can be applied
	why      string               // why a new one is needed, "" if it is not
	lostUpTo int64                // end of the gaps that were found since the last base was started
	logBytes int64                // of the log after the base
	baseAuth mvccdb.Auth          // the users and roles in it
	auth     mvccdb.Auth
}

// due returns why a new base is needed, or "".
func (s *state) due(now time.Time, every time.Duration) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.lineage == "": // the first base is being saved
		return ""
	case s.base == nil:
		return noBase
	case s.why != "":
		return s.why
	case now.Sub(s.base.CreatedAt) >= every:
		return "the last base is older than " + output.Duration(every)
	case s.logBytes > max(leastLog, s.base.StoredBytes):
		return "the change log since the last base is larger than that base"
	case s.auth.ChangedSince(s.baseAuth) && now.Sub(s.base.CreatedAt) >= authPause:
		return "users or roles have changed"
	}
	return ""
}

// requiresBase reports whether the latest base and the log cannot replace a new base.
func (s *state) requiresBase() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.why != ""
}

// resume sets the end of the log, and the latest base.
func (s *state) resume(end follower.Position, base *repository.Manifest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cluster = end.ClusterID
	s.lineage, s.auth, s.baseAuth, s.logBytes = end.Lineage, end.Auth, end.Auth, 0
	s.status.Revision, s.lastTxn, s.proof, s.timing = end.First-1, end.LastTransaction, end.Proof, end.Timing
	s.base, s.previous = base, end.Previous
	if base != nil && base.Lineage != end.Lineage {
		s.base = nil
	}
	if s.base != nil && s.base.AuthRevision > 0 {
		s.baseAuth = s.base.Auth
	}
	if end.LastMark != nil {
		s.status.CompleteUntil = end.LastMark.To
	}
}

// forget makes no base due until the log begins again.
func (s *state) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lineage, s.live, s.since = "", archive.Mark{}, archive.Mark{}
	s.following = false
}

// begin sets the end of the log after a gap, or after a base.
func (s *state) begin(end follower.Position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lineage != end.Lineage {
		s.live, s.since, s.auth = archive.Mark{}, archive.Mark{}, mvccdb.Auth{}
	}
	s.lastTxn, s.proof, s.timing, s.previous = end.LastTransaction, end.Proof, end.Timing, end.Previous
	s.notify()
	s.cluster, s.lineage, s.status.Revision = end.ClusterID, end.Lineage, end.First-1
	if s.base != nil && (s.base.Lineage != end.Lineage || revisionOf(s.base) < end.First-1) {
		s.base = nil
	}
}

// setBase sets a new base. After a gap, only the base with which the log begins again counts.
func (s *state) setBase(base *repository.Manifest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.why != noBase || (s.lineage != "" && revisionOf(base) >= s.lostUpTo) {
		s.why = ""
	}
	s.base, s.logBytes, s.baseAuth = base, 0, cmp.Or(base.Auth, s.auth)
}

// notify causes a report of the status.
func (s *state) notify() {
	select {
	case s.changed <- struct{}{}:
	default: // a report is already due
	}
}

// setLogBytes sets the size of the log after the base, which earlier runs may have written.
func (s *state) setLogBytes(size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.logBytes = size
}

// stored adds a segment.
func (s *state) stored(m *archive.Manifest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Segments++
	s.status.Bytes += m.StoredBytes
	if s.base == nil || m.Last > s.base.LatestRevision() { // else it is a part of a backlog
		s.logBytes += m.StoredBytes
	}
	s.status.Revision, s.lastTxn, s.proof, s.timing = m.Last, m.LastTransaction, m.ContentProof, m.Timing
	s.previous = m.StoredSHA256
	s.notify()
	if m.LastMark != nil {
		s.status.CompleteUntil = m.LastMark.To
	}
}

// seen adds a moment at which the revision was read.
func (s *state) seen(m archive.Mark, auth mvccdb.Auth) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.live = m
	if m.Revision != s.since.Revision || m.To.Before(s.since.To) {
		s.since = m
	}
	if auth.AuthRevision != 0 { // else it is unknown
		s.auth = auth
	}
	if s.baseAuth.AuthRevision == 0 {
		s.baseAuth = s.auth
	}
	if m.Revision <= s.status.Revision {
		s.status.CompleteUntil = m.To
	}
}

// idle returns since when the archive contains every change, or nil if it does not.
func (s *state) idle() *archive.Idle {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lineage == "" || s.stray != nil || s.live.Revision != s.status.Revision {
		return nil
	}
	return &archive.Idle{
		ClusterID: s.cluster, Lineage: s.lineage, Since: s.since, Until: s.live, LastTransaction: s.lastTxn, Lock: s.lock, Timing: s.timing,
		ContentProof: s.proof, Auth: s.auth, Previous: s.previous,
	}
}

// log returns the cluster and the lineage of the log, which is "" if there is none.
func (s *state) log() (cluster, lineage string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cluster, s.lineage
}

// renew makes a new base due, and stores the reason.
func (s *state) renew(why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.why = cmp.Or(s.why, why)
}

func (s *state) setReached(revision int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reached = revision
}

func (s *state) reachedRevision() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reached
}

func (s *state) setActive(active bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Active, s.status.Standby = active, false
	s.notify()
}

func (s *state) isActive() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status.Active
}

func (s *state) setStandby() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Standby = true
	s.notify()
}

func (s *state) setWatched(endpoint string, memberID uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endpoint, s.memberID = endpoint, memberID
}

func (s *state) watchedID() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.memberID
}

func (s *state) watched() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.endpoint
}

func (s *state) setInterrupt(interrupt func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interrupt = interrupt
	if s.stray != nil {
		interrupt()
	}
}

// checkLineage ends the watch if a regular base has another lineage than the log. The log never continues after such a base,
// because no watch has proven its history.
func (s *state) checkLineage(base *repository.Manifest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if base.Lineage == s.lineage || s.lineage == "" { // without a lineage, a new base follows anyway
		return
	}
	s.stray = base
	if s.interrupt != nil {
		s.interrupt()
	}
}

// takeStray returns the base that checkLineage has refused, or nil.
func (s *state) takeStray() *repository.Manifest {
	s.mu.Lock()
	defer s.mu.Unlock()
	base := s.stray
	s.stray = nil
	return base
}

// current returns the status.
func (s *state) current() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.status
	now.Lag = max(0, s.reached-now.Revision)
	if now.CompleteUntil.IsZero() && s.base != nil { // the log has no segment yet
		now.CompleteUntil = s.base.CreatedAt
	}
	return now
}

// observe reports the status once an interval, until ctx is done.
func (a *archiver) observe(ctx context.Context) {
	tick := time.NewTicker(a.Interval)
	defer tick.Stop()
	for {
		a.reportStatus()
		select {
		case <-tick.C:
		case <-a.state.changed:
		case <-ctx.Done():
			return
		}
	}
}

// reportStatus passes the status to Observe.
func (a *archiver) reportStatus() {
	if a.Observe == nil {
		return
	}
	now := a.state.current()
	now.SpoolSegments, now.SpoolBytes = a.out.waiting()
	if end := a.out.stuckAt.Load(); end != nil { // the spool is not a part of the archive
		now.Lag += max(0, now.Revision-end.Revision)
		now.Revision, now.CompleteUntil = end.Revision, end.To
	}
	a.Observe(now)
}

// latestBase returns the latest base of the log, or nil.
func (s *state) latestBase() *repository.Manifest {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.base
}
