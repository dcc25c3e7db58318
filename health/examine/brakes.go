package examine

import (
	"github.com/etcdkit/etcdkit/health/examine/lookback"
	"github.com/etcdkit/etcdkit/health/problem"
)

// brakes returns the limits of a cgroup that slow the etcd of this node down.
func brakes(e *evidence) []problem.Problem {
	return lookback.Brakes(e.own, e.before, e.after, e.hasSlowOwnDisk())
}
