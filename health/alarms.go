package health

import (
	"slices"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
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
func CorruptGone(facts Facts) []uint64 {
	if facts.Cluster.Voters == 0 { // no member list
		return nil
	}
	return slices.DeleteFunc(facts.Alarmed(AlarmCorrupt), func(id uint64) bool {
		return slices.ContainsFunc(facts.Members, func(m Member) bool { return m.Listed && m.ID == id })
	})
}

// ReplaceCommand returns the command of distro.ReplaceArgs, to append to an explanation.
func ReplaceCommand(m Member) string { return hint.Command(distro.ReplaceArgs(m.inRoster())...) }

// LocalOf returns the Doors.Local with which facts were gathered.
func LocalOf(facts Facts) Local { return facts.local }

// Alarmed returns the IDs of the members whose alarm of this kind is armed, according to any
// member.
func (f Facts) Alarmed(kind string) []uint64 {
	var ids []uint64
	for _, m := range f.Members {
		if m.Status == nil {
			continue
		}
		for _, a := range m.Status.Alarms {
			if a.Kind == kind && !slices.Contains(ids, a.MemberID) {
				ids = append(ids, a.MemberID)
			}
		}
	}
	return ids
}
