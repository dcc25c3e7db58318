package examination

import (
	"fmt"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/diagnosis"
)

// LogReport is the examination of logs, without a cluster.
type LogReport struct {
	Verdict  health.Verdict         `json:"verdict"` // never healthy, which no log can prove
	Problems []diagnosis.LogProblem `json:"problems"`
	Logs     []Log                  `json:"logs"`
}

// Log is the log of one member.
type Log struct {
	Name       string   `json:"name"` // of the member, or else of its file
	Files      []string `json:"files"`
	Understood int64    `json:"understoodLines"` // messages of etcd
	Unknown    int64    `json:"unknownLines"`    // other lines, such as those of other programs
}

// Conclude sorts the problems, and derives the verdict from those that last. It returns the verdict as an error.
func (r *LogReport) Conclude() error {
	diagnosis.SortLogProblems(r.Problems)
	r.Verdict = health.Unknown
	if len(r.Problems) == 0 || r.Problems[0].Severity == health.Info {
		return fmt.Errorf("%w: no problem lasts to the end of a log, but a log cannot prove more", health.ErrUnknown)
	}
	worst := r.Problems[0]
	r.Verdict = health.Unhealthy
	if worst.Severity == health.Warning {
		r.Verdict = health.Degraded
	}
	return fmt.Errorf("%w: the log of %s ends with a problem", health.ErrUnhealthy, worst.Member)
}
