package thisnode

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// LogProblem is a problem that the log of a member shows.
type LogProblem struct {
	problem.Problem
	Quote
	Lasts bool `json:"lasts"` // the log ends in this state

	isWeak    bool // it is worth showing only if the logs show nothing else
	isMention bool // the search of the text has found it
}

// Problems returns what the log has shown. member is the name of the member, or "" if it is unknown.
// label stands for it in the report.
func (s *LogTracker) Problems(member, label string) (all []LogProblem) {
	s.takeLastError()
	there := hint.On(hint.LogNode)
	if member != "" {
		there = hint.OnNodes(output.Printable(member))
	}
	report := func(severity problem.Severity, code problem.Code, e episode, what string, steps ...hint.Step) {
		state := "the log ends in this state"
		if e.isOver {
			severity, state = problem.Info, "that is over before the log ends"
			steps = []hint.Step{{If: "it happens again", Where: there, Why: "find the cause", Command: "etcdkit health"}}
		}
		found := problem.New(severity, code, fmt.Sprintf("%s (%s); %s", what, e.Quote, state), "").WithSteps(steps...)
		found.Member = label
		all = append(all, LogProblem{Problem: found, Quote: e.Quote, Lasts: !e.isOver})
	}
	commands := hint.Step{Where: there, Why: "print the commands for that node", Command: "etcdkit health"}

	hasFailed := s.failure.count > 0 && !s.failure.isOver
	if s.failure.count > 0 {
		what, steps := "etcd has ended with: "+shown(s.failure.text), []hint.Step{commands}
		if s.failure.isOfHost {
			what = "k3s or RKE2 has ended with: " + shown(s.failure.text)
		}
		if cause, isKnown := causeOf(s.failure.text); isKnown && (!s.failure.isOfHost || namesEtcd(s.failure.text)) {
			what, steps = cause.What+": "+what, []hint.Step{{Why: cause.Next}, commands}
		}
		report(problem.Critical, problem.LogFailure, s.failure, what, steps...)
	}
	if e := s.untilEnd(s.otherCluster); e.count > 0 {
		report(problem.Critical, problem.LogOtherCluster, e, strings.TrimSuffix("a peer belongs to ANOTHER CLUSTER, "+shown(e.text), ", "),
			hint.Step{Why: "one side was restored or has started without its data, or --initial-cluster differed at the first start; delete no data yet"},
			hint.Step{Where: there, Why: "compare the two clusters, and keep one", Command: "etcdkit health"})
	}
	peers := s.unreachedPeers()
	switch {
	case hasFailed: // what it said of its peers before is no longer true
	case s.lacksLeader():
		what, steps := s.explainLostQuorum(peers)
		report(problem.Critical, problem.LogNoQuorum, s.leaderless, what, append(steps, commands)...)
	default:
		for _, e := range peers {
			if what, next := explainPeerError(e.text); e.count >= minProbes {
				report(problem.Warning, problem.LogPeerUnreachable, e, what+": "+shown(e.text), hint.Step{Why: next}, commands)
			}
		}
	}
	for kind, e := range s.troubles {
		t := troubleKind(kind).describe()
		isNamed := slices.ContainsFunc(all, func(p LogProblem) bool { return p.Lasts && strings.Contains(p.Evidence, t.What) })
		if e.count > 0 && !isNamed {
			e.isOver = e.isOver || (!e.isStanding && s.untilEnd(e).isOver)
			report(t.severity, t.code, e, t.What+": "+shown(e.text), hint.Step{Why: t.Next}, commands)
		}
	}
	warned := func(e episode) string {
		return fmt.Sprintf("etcd has warned %s: %s", output.Times(e.count), shown(e.text))
	}
	if e := s.lastingWarning(); e.count > 0 && !slices.ContainsFunc(all, func(p LogProblem) bool { return p.Lasts }) {
		const repeated = 3
		what, next := explainWarning(e.text)
		report(problem.Info, problem.LogWarning, e, what+warned(e), append(next, commands)...)
		all[len(all)-1].isWeak = e.count < repeated
	}
	if e := s.untilEnd(s.slowness); e.count > 0 && !e.isOver {
		steps := []hint.Step{{Why: "find out why", Command: "etcdkit slowlog FILE"}, commands}
		if e.Time.IsZero() { // slowlog does not read the text format
			steps = steps[1:]
		}
		report(problem.Info, problem.LogSlow, e, "etcd is slow: "+warned(e), steps...)
	}
	if s.pastLeaderless.count > 0 {
		what := "the member found no leader for a while"
		if !s.pastLeaderless.Time.IsZero() {
			what = "the member found no leader until " + output.Time(s.pastLeaderless.last)
		}
		report(problem.Info, problem.LogNoQuorum, s.pastLeaderless, what)
	}
	if s.signal.count > 0 {
		const kubelet = "the kubelet does that if the liveness probe fails, or if its cgroup driver differs from that of the container runtime"
		report(problem.Info, problem.LogStopped, s.signal, "a signal has stopped etcd: "+shown(s.signal.text), hint.Step{If: "you have not stopped it", Why: kubelet}, commands)
	}
	onNode := hint.Step{Why: "on a node of the cluster, print the cause with its commands", Command: "etcdkit health"}
	return append(all, s.search.problems(all, label, onNode)...)
}

// IsMention reports whether the problem is only a known message in the text, which etcd may not have written.
func (p LogProblem) IsMention() bool { return p.isMention }

// SortLogProblems puts the worst problems first.
func SortLogProblems(problems []LogProblem) {
	order := []problem.Severity{problem.Critical, problem.Warning, problem.Info}
	slices.SortStableFunc(problems, func(a, b LogProblem) int { return slices.Index(order, a.Severity) - slices.Index(order, b.Severity) })
}

func (q Quote) String() string {
	where := fmt.Sprintf("line %d of %s", q.Line, output.Printable(q.File))
	if q.Time.IsZero() {
		return where
	}
	return output.Time(q.Time) + ", " + where
}

// untilEnd marks trouble as over if etcd has stopped reporting it. While it lasts, etcd does so every few seconds.
func (s *LogTracker) untilEnd(e episode) episode {
	e.isOver = s.end.Sub(e.last).Abs() > handshakeWindow && !e.last.IsZero()
	return e
}

// unreachedPeers returns the errors of connections that last to the end, in the order of the log.
func (s *LogTracker) unreachedPeers() (all []episode) {
	for _, e := range s.peers {
		if !s.untilEnd(*e).isOver {
			all = append(all, *e)
		}
	}
	slices.SortFunc(all, func(a, b episode) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Line, b.Line)) })
	return all
}

func (s *LogTracker) explainLostQuorum(peers []episode) (what string, steps []hint.Step) {
	if rejections := s.untilEnd(s.rejections); rejections.count > 0 && !rejections.isOver {
		peers = slices.Insert(peers, 0, rejections) // the member that refuses a certificate knows why
	}
	what = "the member finds no leader, so it has no quorum"
	for _, e := range peers {
		cause, next := explainPeerError(e.text)
		what += "; " + cause + ": " + shown(e.text)
		steps = append(steps, hint.Step{Why: next})
	}
	steps = slices.CompactFunc(steps, func(a, b hint.Step) bool { return a.Why == b.Why })
	if steps == nil {
		steps = []hint.Step{{Why: "this log does not say why; check that a majority of the members runs, and pass their logs, too"}}
	}
	return what, steps
}

// explainPeerError returns what the error of a connection to a peer means, and what to do.
func explainPeerError(failure string) (what, next string) {
	if troubleIn(failure) == expired {
		return expiredCertificate().What, expiredCertificate().Next
	}
	if fault, ok := handshakeFaultOf(failure); ok {
		return fault.what, fault.next
	}
	switch {
	case strings.Contains(failure, "connection refused"):
		return "no etcd listens at the address of a peer", "start etcd on that peer, or read its log; if it runs, check its --listen-peer-urls"
	case strings.Contains(failure, "lookup "):
		return "the name of a peer does not resolve", "check the name in DNS or /etc/hosts"
	case containsAny(failure, []string{"timeout", "timed out", "deadline exceeded", "no route to host", "unreachable"}):
		return "a peer does not answer", "check that its machine runs, and that no firewall blocks the peer port"
	}
	return failedPeerConnection, "read the log of that peer"
}

const failedPeerConnection = "the connection to a peer fails"
