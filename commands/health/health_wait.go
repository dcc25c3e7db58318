package health

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// waitPause is the time between two checks of --wait.
const waitPause = time.Second

// awaitHealth repeats the check until it passes or --wait has elapsed, and returns the last result. A check that has
// begun is finished, because half of one would blame members that are well.
func awaitHealth(ctx context.Context, a *app.App, access ask.Access, endpoints []string, opts healthOptions) (verdict.Report, error) {
	deadline := time.Now().Add(opts.wait)
	for first := true; ; first = false {
		report, err := checkHealth(ctx, a, access, endpoints, opts)
		if err == nil && opts.wait > 0 {
			err = report.Err(true)
		}
		wrongLogin := slices.ContainsFunc(report.Members, func(m cluster.Member) bool { return m.LoginFailed })
		left := time.Until(deadline)
		if !isVerdict(err) || wrongLogin || left <= 0 {
			return report, err
		}
		if first {
			a.Note("waiting up to %s: %s", output.Duration(opts.wait), output.Printable(err.Error()))
		}
		if err := sleep.For(ctx, min(left, waitPause)); err != nil {
			return report, err
		}
	}
}

// isVerdict reports whether an error describes the cluster, so that a later check can end otherwise.
func isVerdict(err error) bool {
	judged := app.Judged(err)
	return errors.Is(judged, cli.ErrVerdict) || errors.Is(judged, cli.ErrCannotTell)
}
