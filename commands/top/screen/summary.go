package screen

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/output"
)

// summary returns the state of the cluster. Only the width decides how many lines it has and where its fields are.
func (d Data) summary(width int) []line {
	const leastLeft, mostLeft, right = 30, 48, 50
	if width < leastLeft+right {
		leader, revision, database, change := d.fields(width)
		return []line{d.headline(width), leader, revision, database, change}
	}
	left := min(mostLeft, width-right)
	leader, revision, database, change := d.fields(left - gap)
	beside := func(a, b line) line { return append(a.cut(left-gap).pad(left, false), b...) }
	return []line{d.withEndpoint(d.headline(width), width), beside(leader, database), beside(revision, change)}
}

// withEndpoint ends a line with an endpoint if no context names the cluster, and if there is room. It prefers one that answers.
func (d Data) withEndpoint(l line, width int) line {
	all := strings.Split(d.Endpoints, ", ")
	at := slices.IndexFunc(all, func(endpoint string) bool {
		return slices.ContainsFunc(d.Tick.Members, func(m cluster.Member) bool {
			return m.Reachable && cluster.WithoutScheme(m.Endpoint) == cluster.WithoutScheme(endpoint)
		})
	})
	endpoint := all[max(0, at)]
	if i := slices.IndexFunc(d.Tick.Members, func(m cluster.Member) bool { return m.Listed && m.Reachable }); at < 0 && i >= 0 && d.Tick.HasLeft(endpoint) {
		endpoint = d.Tick.Members[i].Endpoint
	}
	name := line{styled(cluster.WithoutScheme(endpoint), faint)}
	if d.Context != "" || l.width()+gap+name.width() > width {
		return l
	}
	return append(l.pad(width-name.width(), false), name...)
}

// headline returns the verdict, the context, the worst problem and the state of the quorum.
func (d Data) headline(width int) line {
	t, c := d.Tick, d.Tick.Cluster
	l := line{styled(strings.ToUpper(string(t.Verdict)), lookOf(t.Verdict))}.pad(indent, false)
	if d.Context != "" {
		l = append(l, piece{"context ", faint}, styled(output.Abridge(d.Context, width/4), strong), piece{text: "   "})
	}
	lost, _ := verdict.LostQuorum(t.Facts)
	hidden := verdict.Hidden(t.Facts)
	switch failure := cmp.Or(lost, verdict.Stalled(t.Facts)); {
	case !t.Answered() && slices.ContainsFunc(t.Members, func(m cluster.Member) bool { return m.MayAwaitLogin }):
		return append(l, piece{"no member answers the login, which needs quorum", bad})
	case !t.Answered() && slices.ContainsFunc(t.Members, func(m cluster.Member) bool { return m.LoginFailed }):
		return append(l, piece{"etcd refuses the user name or password", bad})
	case d.silent():
		return append(l, styled("no member answers; last values of "+d.Last.Time.Local().Format(time.TimeOnly), bad))
	case !t.Answered():
		return append(l, piece{"no member answers", bad})
	case !t.VoterAnswered():
		return append(l, piece{"no voter answers, only a learner", bad})
	case !d.hasStatus():
		return append(l, piece{"the members refuse to report their status", warning})
	case failure != "":
		for end := len(failure); end > 0 && l.width()+len(failure) > width; end = strings.LastIndexAny(failure, ",:") {
			failure = failure[:end] // the problem below has the whole text
		}
		return append(l, styled(failure, bad))
	case hidden != "" && t.Verdict != verdict.Unhealthy: // a critical problem matters more
		return append(l, styled(hidden, warning))
	case c.Voters == 0:
		return append(l, piece{text: "unknown quorum"})
	}
	alive, cause := fmt.Sprintf("%d of %d voters alive", c.Alive, c.Voters), d.cause()
	quorum := alive + ", tolerates " + output.Count(c.CanLose, "more failure")
	if hidden != "" {
		alive, quorum = "has quorum", "has quorum"
	}
	if cause == nil {
		return append(l, piece{text: quorum})
	}
	const between = "; "
	room := width - l.width() - len(between)
	if cause.width()+len(quorum) > room {
		quorum = alive
	}
	if room-len(quorum) < len("m1: no…") {
		return append(l, piece{text: quorum})
	}
	return slices.Concat(l, cause.cut(room-len(quorum)), text(between+quorum))
}

// cause returns the beginning of the worst problem, or nil if there is only information.
func (d Data) cause() line {
	groups := groupProblems(d.Tick.Problems)
	if len(groups) == 0 || groups[0][0].Severity == problem.Info {
		return nil
	}
	worst := groups[0]
	words, _, _ := strings.Cut(d.shortened(worst.text()), ": ")
	words = strings.TrimPrefix(words, "linearizable ")
	if worst[0].Member != "" { // the time must fit, too
		words = d.subject(worst).plain() + ": " + words
	}
	return line{styled(words, lookOfSeverity(worst[0].Severity))}
}

// hasStatus reports whether any member has returned its status.
func (d Data) hasStatus() bool {
	return slices.ContainsFunc(d.Tick.Members, func(m cluster.Member) bool { return m.Status != nil })
}

// fields returns the labelled values below the headline. A value that is unknown or would mislead is a dash.
// width is that of the leader's field.
func (d Data) fields(width int) (leader, revision, database, change line) {
	t, dash := d.Tick, text("-")
	leader, revision, database, change = dash, dash, dash, dash
	switch {
	case d.silent():
		leader, revision, database = text("unknown"), text(fmt.Sprint(d.Last.Revision)).dimmed(), d.known().database().dimmed()
	case d.hasStatus():
		revision, database = text(fmt.Sprintf("%d, %s/s", t.Revision, perSecond(t.RevisionRate))), d.database()
		if t.Preview {
			revision = text(fmt.Sprint(t.Revision))
		}
		if lost, _ := verdict.LostQuorum(t.Facts); lost == "" {
			leader, change = d.leader(width-indent), growth(t)
		}
	}
	labelled := func(label string, value line) line { return append(line{{label, faint}}, value...) }
	revision = labelled("revision  ", revision)
	if d.Silence > 0 {
		revision = line{styled("no update for "+output.Duration(d.Silence), bad)}
	}
	return labelled("leader    ", leader), revision, labelled("database  ", database), labelled("growth    ", change)
}

// leader names the leader. The members may still follow one that has died.
func (d Data) leader(width int) line {
	name := d.Tick.Cluster.Leader
	switch {
	case name == "":
		return line{styled("not elected", bad)}
	case !d.Tick.HasBalancer() && slices.ContainsFunc(d.Tick.Members, func(m cluster.Member) bool { return m.Label() == name && !m.Reachable && !m.Life().Alive }):
		return line{styled("does not answer", bad)}
	}
	return text(output.Abridge(d.shortened(name), width)) // names often differ only at their end
}

func lookOf(v verdict.Verdict) look {
	switch v {
	case verdict.Healthy:
		return good
	case verdict.Degraded:
		return warning
	}
	return bad
}

// database describes the largest database of the members.
func (d Data) database() line {
	var largest cluster.Status
	for _, m := range d.Tick.Members {
		if m.Status != nil && m.Status.SizeBytes > largest.SizeBytes {
			largest = *m.Status
		}
	}
	if largest.SizeBytes == 0 {
		return text("-")
	}
	words := fmt.Sprintf("%s, %s in use", output.Bytes(largest.SizeBytes), output.Bytes(largest.InUseBytes))
	if largest.QuotaBytes > 0 {
		words += fmt.Sprintf(", %.1f%% of quota", 100*largest.QuotaUsed())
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
		return text("measuring")
	case g.BytesPerSecond == 0:
		return text("0 B/s")
	case g.BytesPerSecond < 0:
		return text("shrinking by " + speed)
	case g.QuotaSeconds == nil:
		return text(speed)
	}
	left := time.Duration(*g.QuotaSeconds * float64(time.Second))
	l := plain
	if left < 24*time.Hour {
		l = warning
	}
	return line{styled(speed+", quota full in about "+output.Roughly(left), l)}
}
