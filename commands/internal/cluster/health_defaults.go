package cluster

import (
	"context"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/health"
)

// CheckHealth returns the report that the command health would print without flags, and its verdict as an error.
// It does not read the backups, because the caller has no settings for a store.
func CheckHealth(ctx context.Context, a *app.App) (health.Report, error) {
	doors, endpoints, err := a.Doors(ctx, nil)
	if err != nil {
		return health.Report{}, err
	}
	opts := healthOptions{Options: health.Options{Limits: health.DefaultLimits(), Reads: health.DefaultReads, Sample: defaultSample, Timeout: a.Global.CommandTimeout}}
	opts.planSample(func(string) bool { return false })
	return checkHealth(ctx, a, doors, endpoints, opts)
}
