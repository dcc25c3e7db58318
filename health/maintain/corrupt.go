package maintain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// refuseIfCorrupt returns ErrRefused while alarm CORRUPT is armed, with the member and the next
// step.
func refuseIfCorrupt(facts cluster.Facts) error {
	who := facts.Alarmed(cluster.AlarmCorrupt)
	if len(who) == 0 {
		return nil
	}
	member := strings.Join(names(facts, who), ", ")
	if len(verdict.CorruptGone(facts)) == len(who) {
		return hint.With(fmt.Errorf("%w: %w for the removed member %s", ErrRefused, ErrCorrupt, member),
			"%s", verdict.GoneNext)
	}
	var replace []string
	for _, m := range facts.Members {
		if m.Listed && slices.Contains(who, m.ID) {
			replace = append(replace, replaceSteps(facts, m))
		}
	}
	return hint.With(fmt.Errorf("%w: %w on %s: its data differs from the other members", ErrRefused, ErrCorrupt, member),
		"find the keys that differ:\n  etcdkit check consistency\nthen replace the member, or restore the cluster from a backup:%s",
		strings.Join(replace, ""))
}

// replaceSteps returns the lines that follow an instruction to replace a member.
func replaceSteps(facts cluster.Facts, m cluster.Member) string {
	if node := facts.Local.Node; node.ReplacesMembers() {
		return "\n" + node.ToReplace(m.Label()).String()
	}
	return cluster.ReplaceCommand(m)
}

// checkAlarms returns an error if an armed alarm forbids a defragmentation. Waiting does not help.
func checkAlarms(facts cluster.Facts, noSpace bool) error {
	if who := facts.Alarmed(cluster.AlarmCorrupt); len(who) > 0 {
		return hint.With(fmt.Errorf("%w: %w on %s", verdict.ErrUnhealthy, ErrCorrupt, strings.Join(names(facts, who), ", ")),
			"find the next step:\n  etcdkit health")
	}
	if who := facts.Alarmed(cluster.AlarmNoSpace); len(who) > 0 && !noSpace {
		return hint.With(fmt.Errorf("%w: alarm NOSPACE is active on %s", verdict.ErrUnhealthy, strings.Join(names(facts, who), ", ")),
			"%s", verdict.RecoverNext)
	}
	return nil
}

// corruptAlarmNote returns the next step after the removal of a member whose CORRUPT alarm is armed,
// else "".
func corruptAlarmNote(facts cluster.Facts, id uint64) string {
	if !slices.Contains(facts.Alarmed(cluster.AlarmCorrupt), id) {
		return ""
	}
	return "; alarm CORRUPT of " + output.ID(id) + " stays active, and the cluster refuses writes\n" + verdict.GoneNext
}

// names returns the labels of the members with these IDs.
func names(facts cluster.Facts, ids []uint64) []string {
	out := make([]string, len(ids))
	for i, id := range ids {
		out[i] = output.ID(id)
		for _, m := range facts.Members {
			if m.ID == id {
				out[i] = m.Label()
			}
		}
	}
	return out
}
