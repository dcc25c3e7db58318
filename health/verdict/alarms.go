package verdict

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// GoneNext is the next step for a CORRUPT alarm whose member was removed. Until the alarm is
// disarmed, etcd refuses all writes.
const GoneNext = "compare the data of the remaining members, then disarm the alarm:\n" +
	"  etcdkit check consistency && etcdkit alarm disarm"

// RecoverNext is the next step while alarm NOSPACE is armed.
const RecoverNext = recoverWhy + ":\n" + hint.Indent + planRecovery

// RoomNext is the next step for a quota that is nearly used up.
const RoomNext = roomWhy + ":\n" + hint.Indent + planRecovery

const (
	recoverWhy   = "free space and disarm the alarm; show the plan first"
	roomWhy      = "find out what fills the database, and how much can be freed"
	planRecovery = "etcdkit alarm recover --dry-run"
)

func recoverSteps() hint.Steps {
	return hint.Steps{{Why: recoverWhy, Command: planRecovery}, {Why: "then carry it out", Command: "etcdkit alarm recover"}}
}

// CorruptGone returns the IDs of removed members whose CORRUPT alarm is still armed. etcd
// does not disarm the alarm when it removes the member.
func CorruptGone(facts cluster.Facts) []uint64 {
	if facts.Cluster.Voters == 0 { // no member list
		return nil
	}
	return slices.DeleteFunc(facts.Alarmed(cluster.AlarmCorrupt), func(id uint64) bool {
		return slices.ContainsFunc(facts.Members, func(m cluster.Member) bool { return m.Listed && m.ID == id })
	})
}

func (j *judge) alarms() {
	seen := map[cluster.Alarm]bool{}
	for _, m := range j.facts.Members {
		if m.Status == nil {
			continue
		}
		for _, a := range m.Status.Alarms {
			if !seen[a] {
				seen[a] = true
				j.alarm(a)
			}
		}
	}
}

func (j *judge) alarm(a cluster.Alarm) {
	who := output.ID(a.MemberID)
	for _, m := range j.facts.Members {
		if m.ID == a.MemberID {
			who = m.Label()
		}
	}
	switch a.Kind {
	case cluster.AlarmNoSpace:
		severity := problem.Critical
		if j.opts.NoSpace {
			severity = problem.Info
		}
		j.advise(severity, who, problem.AlarmNoSpace, j.spaceSteps(recoverSteps()...),
			"alarm NOSPACE is active: the cluster refuses writes")
	case cluster.AlarmCorrupt:
		if slices.Contains(CorruptGone(j.facts), a.MemberID) {
			j.find(problem.Critical, who, problem.AlarmCorrupt, GoneNext,
				"alarm CORRUPT is active for a removed member: the cluster refuses writes")
			return
		}
		j.find(problem.Critical, who, problem.AlarmCorrupt, compareNext,
			"alarm CORRUPT is active: this member's data differs from the other members, and the cluster refuses writes")
	default:
		j.find(problem.Critical, who, problem.AlarmUnknown, "list all alarms:\n  etcdkit alarm list", "alarm %s is active", a.Kind)
	}
}
