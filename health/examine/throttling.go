package examine

import (
	"github.com/etcdkit/etcdkit/health/examine/lookback"
	"github.com/etcdkit/etcdkit/health/problem"
)

// throttling returns the limits of a cgroup that slow the etcd of this node down.
func throttling(e *evidence) []problem.Problem {
	return lookback.Throttling(e.own, e.before, e.after, e.hasSlowOwnDisk())
}
