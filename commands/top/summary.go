package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/internal/output"
)

// summary returns the state of the cluster in parts.
func (d Data) summary() []line {
	t, c := d.Tick, d.Tick.Cluster
	verdict := line{styled(strings.ToUpper(string(t.Verdict)), lookOf(t.Verdict))}
	if d.Context != "" {
		verdict = append(verdict, piece{text: "   context "}, styled(d.Context, strong))
	}
	switch {
	case d.silent():
		return []line{
			verdict, d.late(), text("leader " + cmp.Or(d.Last.Cluster.Leader, "unknown")).dimmed(),
			text(fmt.Sprintf("revision %d", d.Last.Revision)).dimmed(), d.known().database().dimmed(),
		}
	case !t.Answered():
		return []line{verdict, {styled("no member answers", bad)}}
	case !slices.ContainsFunc(t.Members, func(m health.Member) bool { return m.Status != nil }):
		return []line{verdict, {styled("the members refuse to report their status", warning)}}
	}
	revision := text(fmt.Sprintf("revision %d, %s/s", t.Revision, perSecond(t.RevisionRate)))
	if late := d.late(); late != nil { // in its place, so that the lines below do not move
		revision = late.pad(revision.width(), false)
	}
	if lost, _ := health.LostQuorum(t.Facts); lost != "" {
		return []line{verdict, {styled(lost, bad)}, revision, d.database()}
	}
	quorum := text("unknown quorum")
	if stalled := health.Stalled(t.Facts); stalled != "" {
		quorum = line{styled(stalled, bad)}
	} else if c.Voters > 0 {
		quorum = text(fmt.Sprintf("%d of %d voters alive, tolerates %s", c.Alive, c.Voters, output.Count(c.CanLose, "more failure")))
	}
	return []line{
		verdict, d.leader(), quorum, revision, d.database(), growth(t),
	}
}

// leader names the leader. The members may still follow one that has died.
func (d Data) leader() line {
	name := d.Tick.Cluster.Leader
	switch {
	case name == "":
		return line{styled("no leader", bad)}
	case slices.ContainsFunc(d.Tick.Members, func(m health.Member) bool { return m.Label() == name && !m.Reachable }):
		return line{styled("the leader does not answer", bad)}
	}
	return text("leader " + name)
}

// late warns that the cluster may have changed since the last values.
func (d Data) late() line {
	switch {
	case d.silent():
		return line{styled(fmt.Sprintf("no answer for %s; last values of %s", output.Duration(d.Silence), d.Last.Time.Local().Format(time.TimeOnly)), bad)}
	case d.Silence == 0:
		return nil
	}
	return line{styled("no update for "+output.Duration(d.Silence), bad)}
}

func lookOf(v health.Verdict) look {
	switch v {
	case health.Healthy:
		return good
	case health.Degraded:
		return warning
	}
	return bad
}

// database describes the largest database of the members.
func (d Data) database() line {
	var largest health.Status
	for _, m := range d.Tick.Members {
		if m.Status != nil && m.Status.SizeBytes > largest.SizeBytes {
			largest = *m.Status
		}
	}
	if largest.SizeBytes == 0 {
		return nil
	}
	words := fmt.Sprintf("database %s, %s in use", output.Bytes(largest.SizeBytes), output.Bytes(largest.InUseBytes))
	if largest.QuotaBytes > 0 {
		words += fmt.Sprintf(", %.1f%% of the quota", 100*largest.QuotaUsed())
	}
	return text(words)
}

// growth describes how long the quota lasts.
func growth(t *live.Tick) line {
	g := t.Growth
	speed := output.Bytes(int64(max(g.BytesPerSecond, -g.BytesPerSecond))) + "/s"
	switch {
	case t.RefusesWrites():
		return line{styled("quota used up, writes refused", bad)}
	case g.BytesPerSecond == 0 && !t.GrowthKnown:
		return text("measuring growth")
	case g.BytesPerSecond == 0: // keeps its place, so that the lines below do not move
		return text("no growth seen")
	case g.BytesPerSecond < 0:
		return text("shrinking by " + speed)
	case g.QuotaSeconds == nil:
		return text("growing by " + speed)
	}
	left := time.Duration(*g.QuotaSeconds * float64(time.Second))
	l := plain
	if left < 24*time.Hour {
		l = warning
	}
	return line{styled("growing by "+speed+", quota full in "+output.Elapsed(left), l)}
}
