package health

import (
	"context"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
)

// The types that a caller of Check needs.
type (
	// Doors are the functions that reach the members. Only Dial is required.
	Doors = ask.Access
	// Client is the part of *clientv3.Client that a check uses on one member.
	Client = ask.Client
	// Options selects the evidence to gather, and what is required.
	Options = cluster.Options
	// Report is the verdict, with its problems and facts.
	Report = verdict.Report
)

// Healthy is the verdict on a cluster without warnings.
const Healthy = verdict.Healthy

// The errors that Check returns with a complete report.
var (
	// ErrUnhealthy is the verdict unhealthy, or the verdict degraded with Options.Strict.
	ErrUnhealthy = verdict.ErrUnhealthy
	// ErrUnknown means that required evidence is missing.
	ErrUnknown = verdict.ErrUnknown
)

// Check gathers the facts and judges them. The report is complete even with an error, which is
// ErrUnhealthy, ErrUnknown, or the error that ended the gathering.
func Check(ctx context.Context, access Doors, endpoints []string, opts Options) (Report, error) {
	facts, err := ask.Gather(ctx, access, endpoints, opts)
	if err != nil {
		return Report{Verdict: verdict.Unknown, Problems: []problem.Problem{}, Facts: facts}, err
	}
	report := verdict.Judge(facts, opts)
	for i, p := range report.Problems {
		report.Problems[i] = p.Rendered()
	}
	return report, report.Err(opts.Strict)
}
