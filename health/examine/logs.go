package examine

import (
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/health/verdict"
)

// LogReport is the examination of logs, without a cluster.
type LogReport struct {
	Verdict  verdict.Verdict       `json:"verdict"` // never healthy, which no log can prove
	Problems []thisnode.LogProblem `json:"problems"`
	Logs     []Log                 `json:"logs"`
}

// Log is the log of one member.
type Log struct {
	Name       string   `json:"name"` // of the member, or else of its file
	Files      []string `json:"files"`
	Understood int64    `json:"understoodLines"` // messages of etcd
	Unknown    int64    `json:"unknownLines"`    // other lines, such as those of other programs
}

// Doubt returns what the logs show if they name no problem.
func (r *LogReport) Doubt() string {
	if slices.ContainsFunc(r.Problems, thisnode.LogProblem.IsMention) {
		return "a log has a known error that may be over or harmless"
	}
	if slices.ContainsFunc(r.Problems, func(p thisnode.LogProblem) bool { return p.Lasts }) {
		return "a log ends with a warning or a signal that may be harmless"
	}
	return "no problem lasts to the end of a log"
}

// Conclude sorts the problems, renders their advice, and derives the verdict from those that last. It returns the verdict as an error.
func (r *LogReport) Conclude() error {
	thisnode.SortLogProblems(r.Problems)
	for i, p := range r.Problems {
		r.Problems[i].Problem = p.Rendered()
	}
	r.Verdict = verdict.Unknown
	if len(r.Problems) == 0 || r.Problems[0].Severity == problem.Info {
		return fmt.Errorf("%w: %s, but a log cannot prove more", verdict.ErrUnknown, r.Doubt())
	}
	worst := r.Problems[0]
	r.Verdict = verdict.Unhealthy
	if worst.Severity == problem.Warning {
		r.Verdict = verdict.Degraded
	}
	return fmt.Errorf("%w: the log of %s ends with a problem: %s", verdict.ErrUnhealthy, worst.Member, worst.Evidence)
}
