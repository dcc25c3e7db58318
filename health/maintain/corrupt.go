package maintain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// refuseIfCorrupt returns ErrRefused while alarm CORRUPT is armed, with the member and the next
// step.
func refuseIfCorrupt(facts health.Facts) error {
	who := facts.Alarmed(health.AlarmCorrupt)
	if len(who) == 0 {
		return nil
	}
	member := strings.Join(names(facts, who), ", ")
	if len(health.CorruptGone(facts)) == len(who) {
		return hint.With(fmt.Errorf("%w: %w for the removed member %s", ErrRefused, ErrCorrupt, member),
			"%s", health.GoneNext)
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
func replaceSteps(facts health.Facts, m health.Member) string {
	if node := health.LocalOf(facts).Node; node.ReplacesMembers() {
		return "\n" + node.ToReplace(m.Label()).String()
	}
	return health.ReplaceCommand(m)
}

// checkAlarms returns an error if an armed alarm forbids a defragmentation. Waiting does not help.
func checkAlarms(facts health.Facts, noSpace bool) error {
	if who := facts.Alarmed(health.AlarmCorrupt); len(who) > 0 {
		return hint.With(fmt.Errorf("%w: %w on %s", health.ErrUnhealthy, ErrCorrupt, strings.Join(names(facts, who), ", ")),
			"find the next step:\n  etcdkit health")
	}
	if who := facts.Alarmed(health.AlarmNoSpace); len(who) > 0 && !noSpace {
		return hint.With(fmt.Errorf("%w: alarm NOSPACE is active on %s", health.ErrUnhealthy, strings.Join(names(facts, who), ", ")),
			"%s", health.RecoverNext)
	}
	return nil
}

// corruptAlarmNote returns the next step after the removal of a member whose CORRUPT alarm is armed,
// else "".
func corruptAlarmNote(facts health.Facts, id uint64) string {
	if !slices.Contains(facts.Alarmed(health.AlarmCorrupt), id) {
		return ""
	}
	return "; alarm CORRUPT of " + output.ID(id) + " stays active, and the cluster refuses writes\n" + health.GoneNext
}

// names returns the labels of the members with these IDs.
func names(facts health.Facts, ids []uint64) []string {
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
