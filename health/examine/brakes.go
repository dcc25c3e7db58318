package examine

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/examine/lookback"
	"github.com/etcdkit/etcdkit/health/problem"
)

// brakes returns the limits of a cgroup that slow the etcd of this node down.
func brakes(e *evidence) []problem.Problem {
	hasSlowDisk := slices.ContainsFunc(e.members.Problems, func(p problem.Problem) bool {
		return p.Member == e.own && (p.Code == problem.SlowSyncs || p.Code == problem.SlowCommits)
	})
	return lookback.Brakes(e.own, e.before, e.after, hasSlowDisk)
}
