package live

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
)

// Moment is the whole cluster at one tick. A value that was not measured is NaN.
type Moment struct {
	Time             time.Time
	Revisions, Reads float64 // per second
	ReadSeconds      float64 // of linearizable reads at the slowest member
	InUseBytes       float64 // of the largest database
	Watchers, Events float64 // of all members; the events per second
	SlowestSeconds   float64 // the highest p99 of all operations
}

// Event is a change that the monitor has seen.
type Event struct {
	Time     time.Time
	Severity problem.Severity
	Text     string
	Member   string // the label of the member that it is about; "" for the cluster
}

const maxEvents = 50

// continueFrom sets the sums, the course and the events. before is nil for the first tick.
func (t *Tick) continueFrom(before *Tick) {
	t.Total = t.total()
	none := math.NaN()
	now := Moment{t.Time, none, none, none, none, none, none, none}
	if t.Total.Measured {
		now.Reads, now.Watchers, now.Events = t.Total.Requests.Range, float64(t.Total.Watches.Watchers), t.Total.Watches.Events
	}
	for _, o := range t.Total.Operations {
		if o.P99 != nil && !(now.SlowestSeconds > *o.P99) {
			now.SlowestSeconds = *o.P99
		}
	}
	for _, m := range t.Members {
		if m.Status != nil && !(now.InUseBytes > float64(m.Status.InUseBytes)) {
			now.InUseBytes = float64(m.Status.InUseBytes)
		}
		if m.Reads != nil && m.Reads.Error == "" && !(now.ReadSeconds > m.Reads.MedianSeconds) {
			now.ReadSeconds = m.Reads.MedianSeconds
		}
	}
	t.clusterID, t.revisions = t.Cluster.ID, map[uint64]int64{}
	for _, m := range t.Members {
		if m.Status != nil {
			t.revisions[m.ID] = m.Status.Revision
		}
	}
	if before == nil {
		t.Course = []Moment{now}
		t.note(problem.Info, "began to watch; "+t.verdictText())
		return
	}
	if t.Answered() && before.Answered() {
		now.Revisions = t.RevisionRate
	}
	t.Course = append(slices.DeleteFunc(slices.Clone(before.Course), func(m Moment) bool { return t.Time.Sub(m.Time) > window }), now)
	t.Events = slices.Clip(before.Events)
	t.clusterID = cmp.Or(t.clusterID, before.clusterID)
	if before.clusterID != 0 && t.clusterID != before.clusterID {
		t.Course = []Moment{now}
		if t.IsFirstCluster() {
			t.note(problem.Info, "the first cluster answers again")
		} else {
			t.note(problem.Critical, "ANOTHER CLUSTER answers now, as after a restore or an empty disk")
		}
		return
	}
	t.noteMembers(before)
	t.noteRevisions(before)
	t.noteCluster(before)
	t.Events = t.Events[max(0, len(t.Events)-maxEvents):]
}

// total adds up the load of the members. The members of a playground share their metrics, which count once.
func (t *Tick) total() (sum Load) {
	counted := map[string]bool{}
	for i, m := range t.Members {
		l := t.Load[i]
		if !l.Measured || counted[strconv.FormatUint(m.ID, 16)] {
			continue
		}
		for id := range m.Metrics.Last.ByLabel("etcd_server_id", "server_id") {
			counted[id] = true
		}
		r, w := sum.Requests, sum.Watches
		sum.Requests = Requests{
			r.Range + l.Requests.Range, r.Txn + l.Requests.Txn, r.Put + l.Requests.Put, r.Delete + l.Requests.Delete,
			r.Watch + l.Requests.Watch, r.Lease + l.Requests.Lease, r.Other + l.Requests.Other,
		}
		sum.Watches = Watches{w.Streams + l.Watches.Streams, w.Watchers + l.Watches.Watchers, w.Slow + l.Watches.Slow, w.Pending + l.Watches.Pending, w.Events + l.Watches.Events}
		// Renewals are counted by the leader, grants by every member.
		sum.Leases = Leases{max(sum.Leases.Granted, l.Leases.Granted), sum.Leases.Renewed + l.Leases.Renewed, max(sum.Leases.Revoked, l.Leases.Revoked)}
		sum.Measured, sum.Operations = true, append(sum.Operations, l.Operations...)
	}
	return sum
}

// note adds an event of the cluster.
func (t *Tick) note(severity problem.Severity, text string) { t.noteAbout("", severity, text) }

func (t *Tick) noteAbout(member string, severity problem.Severity, text string) {
	t.Events = append(t.Events, Event{Time: t.Time, Severity: severity, Text: text, Member: member})
}

// noteMembers notes what has happened to each member.
func (t *Tick) noteMembers(before *Tick) {
	isListed := func(m cluster.Member) bool { return m.Listed }
	haveLists := slices.ContainsFunc(t.Members, isListed) && slices.ContainsFunc(before.Members, isListed)
	for _, old := range before.Members {
		if haveLists && old.Listed && !slices.ContainsFunc(t.Members, func(m cluster.Member) bool { return m.ID == old.ID }) {
			t.noteAbout(old.Label(), problem.Warning, old.Label()+" was removed")
		}
	}
	for _, m := range t.Members {
		i := slices.IndexFunc(before.Members, func(old cluster.Member) bool { return old.ID == m.ID })
		if i < 0 && haveLists && m.Listed {
			t.noteAbout(m.Label(), problem.Info, m.Label()+" was added")
		}
		if i < 0 || m.ID == 0 {
			continue
		}
		switch old := before.Members[i]; {
		case old.Reachable && !m.Reachable:
			t.noteAbout(m.Label(), problem.Warning, m.Label()+" stopped answering")
		case !old.Reachable && m.Reachable:
			t.noteAbout(m.Label(), problem.Info, m.Label()+" began to answer")
		case old.Learner && !m.Learner:
			t.noteAbout(m.Label(), problem.Info, m.Label()+" was promoted to a voter")
		case old.Metrics != nil && m.Metrics != nil && restarted(old.Metrics.Last, m.Metrics.Last):
			t.noteAbout(m.Label(), problem.Warning, m.Label()+" restarted")
		case old.Status != nil && m.Status != nil && m.Status.SizeBytes < old.Status.SizeBytes:
			t.noteAbout(m.Label(), problem.Info, "the database file of "+m.Label()+" shrank")
		}
	}
}

// noteRevisions notes a member whose revision has gone back. A member that starts with an empty disk can get its old IDs again.
func (t *Tick) noteRevisions(before *Tick) {
	for _, m := range t.Members {
		old := before.revisions[m.ID]
		if now, known := t.revisions[m.ID]; !known || (now < old && !m.Life().Alive) { // it may still be applying its log
			t.revisions[m.ID] = old
		} else if now < old {
			t.noteAbout(m.Label(), problem.Critical, fmt.Sprintf("the revision of %s went back from %d to %d", m.Label(), old, now))
		}
	}
}

// noteCluster notes changes of the leader, the alarm NOSPACE and the verdict.
func (t *Tick) noteCluster(before *Tick) {
	if leader := t.Cluster.Leader; leader != "" && leader != before.Cluster.Leader {
		t.noteAbout(leader, problem.Info, leader+" is the leader")
	}
	if t.RefusesWrites() && !before.RefusesWrites() {
		t.note(problem.Critical, "the quota is used up; writes are refused")
	}
	if t.Verdict != before.Verdict {
		severity := problem.Critical
		switch t.Verdict {
		case verdict.Healthy:
			severity = problem.Info
		case verdict.Degraded:
			severity = problem.Warning
		}
		t.note(severity, t.verdictText())
	}
}

func (t *Tick) verdictText() string {
	if t.Verdict == verdict.Unknown {
		return "the health of the cluster is unknown"
	}
	return "the cluster is " + string(t.Verdict)
}
