package cluster

import (
	"context"
	"time"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/health"
)

// CheckHealth returns the report that the command health would print without flags, and its verdict as an error.
func CheckHealth(ctx context.Context, a *app.App) (health.Report, error) {
	doors, endpoints, err := a.Doors(ctx, nil)
	if err != nil {
		return health.Report{}, err
	}
	opts := health.Options{Limits: health.DefaultLimits(), Reads: health.DefaultReads, Sample: time.Second, Timeout: a.Global.CommandTimeout}
	return checkHealth(ctx, a, doors, endpoints, healthOptions{Options: opts})
}
