package verdict

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
)

// Sentinels for callers that choose an exit code.
var (
	// ErrUnhealthy is the verdict unhealthy, or the verdict degraded with Options.Strict.
	ErrUnhealthy = errors.New("the cluster is not healthy")
	// ErrUnknown means that required evidence is missing.
	ErrUnknown = errors.New("the cluster's health is unknown")
)

// Verdict is the judgement of a cluster.
type Verdict string

// The verdicts. Unknown means that required evidence is missing.
const (
	Healthy   Verdict = "healthy"
	Degraded  Verdict = "degraded"
	Unhealthy Verdict = "unhealthy"
	Unknown   Verdict = "unknown"
)

// Report is the judged cluster.
type Report struct {
	Verdict  Verdict           `json:"verdict"`
	Problems []problem.Problem `json:"problems"`
	Upgrade  *Upgrade          `json:"upgrade,omitempty"` // set by upgrade.Judge
	cluster.Facts
}

// Upgrade is whether the cluster is ready for an upgrade.
type Upgrade struct {
	To    string `json:"to"`
	Ready bool   `json:"ready"`
}

// Err returns the verdict as an error. Healthy returns nil, and so does degraded unless strict.
func (r Report) Err(strict bool) error {
	warned := slices.ContainsFunc(r.Problems, func(p problem.Problem) bool { return p.Severity == problem.Warning })
	switch {
	case r.Verdict == Unhealthy, strict && warned:
		return fmt.Errorf("%w: %s", ErrUnhealthy, r.worst())
	case r.Verdict == Unknown:
		return fmt.Errorf("%w: %s", ErrUnknown, r.missing())
	default:
		return nil
	}
}

// worst describes the most severe problem.
func (r Report) worst() string {
	if len(r.Problems) == 0 {
		return string(r.Verdict)
	}
	return r.Problems[0].Line()
}

// Cause returns the problem that Err names, if it names one.
func (r Report) Cause() (p problem.Problem, isNamed bool) {
	switch {
	case len(r.Problems) == 0, r.Problems[0].Severity == problem.Info:
		return p, false
	case r.Verdict != Unknown:
		return r.Problems[0], true
	}
	// A member that refuses the login has answered, so it knows more than a silent one.
	at := slices.IndexFunc(r.Problems, func(p problem.Problem) bool { return p.Code == problem.LoginRefused })
	return r.Problems[max(at, 0)], r.isSilent()
}

func (r Report) isSilent() bool {
	return r.Cluster.Answering == 0 && !slices.ContainsFunc(r.Members, func(m cluster.Member) bool { return m.Reachable })
}

// missing says why no member could be checked, or describes the first gap in required evidence.
func (r Report) missing() string {
	switch cause, isNamed := r.Cause(); {
	case isNamed && cause.Code == problem.LoginRefused:
		return cause.Evidence
	case isNamed:
		return "no endpoint answered: " + cause.Line()
	case r.isSilent():
		return "no endpoint answered"
	}
	for _, g := range r.Gaps {
		if g.Required {
			return strings.TrimPrefix(g.Member+": ", ": ") + "cannot check " + string(g.Group) + ": " + g.Reason
		}
	}
	return "required evidence is missing"
}

// Conclude sorts the problems, and derives the verdict from them and from the missing evidence. Nothing else sets a
// verdict, so call it after each change of the problems.
func (r *Report) Conclude() {
	problem.Sort(r.Problems)
	worst := problem.Info
	if len(r.Problems) > 0 {
		worst = r.Problems[0].Severity
	}
	j := judge{facts: r.Facts}
	lacksEvidence := slices.ContainsFunc(r.Gaps, func(g problem.Gap) bool { return g.Required })
	hasOnlyLearners := cluster.VotingOf(r.Members).Voters > 0 && !r.VoterAnswered() && j.askedAll() // a learner proves no quorum
	switch {
	case !j.answered() && !slices.ContainsFunc(r.Members, func(m cluster.Member) bool { return m.IsLeaderless }):
		r.Verdict = Unknown
	case worst == problem.Critical:
		r.Verdict = Unhealthy
	case lacksEvidence, hasOnlyLearners:
		r.Verdict = Unknown
	case worst == problem.Warning:
		r.Verdict = Degraded
	default:
		r.Verdict = Healthy
	}
}
