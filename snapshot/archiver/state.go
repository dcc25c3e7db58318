package archiver

import (
	"context"
	"time"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// state is what the goroutines of a run know in common. Only its owner changes it.
type state struct {
	plan.State

	lock    string // key of this run's lock
	watched memberChosen
	reached int64          // revision of the cluster; during an upload, it is newer than live
	live    changelog.Mark // the newest one, archived or not
	since   changelog.Mark // the first one of the same revision
	auth    mvccdb.Auth

	end    watch.Position // of the stored segments; it has no lineage while no log can be continued
	proven bool           // the cluster continues end
	apart  string         // the last lineage whose log the cluster did not continue

	base     *repository.Manifest // nil if there is none from which the log can be applied
	baseAuth mvccdb.Auth          // the users and roles in it
	logBytes int64                // of the log after it

	// For Status.
	standby       bool
	completeUntil time.Time
	segments      int
	bytes         int64

	endWatch    func()                  // can be nil
	discardBase context.CancelCauseFunc // can be nil
}

// archived returns the last revision of the log.
func (s *state) archived() int64 { return max(0, s.end.First-1) }

// due returns why a base beside the log is needed, or 0.
func (s *state) due(now time.Time) plan.Reason {
	var tick plan.Tick
	if s.base != nil {
		tick = plan.Tick{
			HasBase: true, Age: now.Sub(s.base.CreatedAt), BaseBytes: s.base.StoredBytes, LogBytes: s.logBytes, UsersChanged: s.auth.ChangedSince(s.baseAuth),
		}
	}
	_, action := plan.Next(s.State, tick)
	return action.Why
}

// idle returns since when the archive contains every change, or nil if it does not.
func (s *state) idle() *changelog.Idle {
	if s.Need.Has(plan.EndsLog|plan.StrayBase) || s.live.Revision != s.archived() {
		return nil
	}
	return &changelog.Idle{
		ClusterID: s.end.ClusterID, Lineage: s.end.Lineage, Since: s.since, Until: s.live, LastTransaction: s.end.LastTransaction, Lock: s.lock,
		Timing: s.end.Timing, ContentProof: s.end.Proof, Auth: s.auth, Previous: s.end.Previous,
	}
}

// continued returns the lineage that the cluster is proven to continue, or "". A backup can only be compared with an encrypted one
// by a few of its keys, but the archiver has followed the cluster from one base to the next. While the watch reconnects, a base has
// only the proof of any other backup: logged is the lineage whose archiver has its lock in the cluster.
func (s *state) continued(logged string) string {
	if !s.proven && logged != s.end.Lineage {
		return ""
	}
	return s.end.Lineage
}

// forgetLog drops what only holds for the present log.
func (s *state) forgetLog() {
	s.end.Lineage, s.proven = "", false
	s.live, s.since = changelog.Mark{}, changelog.Mark{}
}

// apply adds facts, and then passes an observation, which can be nil, to plan.Next.
func (s *state) apply(o plan.Observation, facts ...fact) (action plan.Action) {
	for _, f := range facts {
		f.addTo(s)
	}
	if o == nil {
		return action
	}
	s.State, action = plan.Next(s.State, o)
	if s.Need.Has(plan.EndsLog) {
		s.forgetLog()
	}
	if s.Phase != plan.FindingEnd { // a standby has nothing else to report until it knows the end
		s.standby = s.Phase == plan.Standby
	}
	if action.Do == plan.EndWatch && s.endWatch != nil {
		s.endWatch()
	}
	return action
}
