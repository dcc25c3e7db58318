package health

import (
	"github.com/etcdkit/etcdkit/commands/shared/healthcheck"
	"github.com/etcdkit/etcdkit/health/problem"
)

// judgesOnlyPresent reports whether the caller decides about a next step, which must not be held up by trouble that is over.
func (o *healthOptions) judgesOnlyPresent() bool { return o.wait > 0 || o.upgrade.to != "" }

// planSample decides about the parts of the sample that the user has left open. isTyped reports whether a flag was given.
func (o *healthOptions) planSample(isTyped func(flag string) bool) {
	o.SpreadReads = isTyped("sample") && !isTyped("reads")
	switch {
	case isTyped("min-events"): // the user wants no verdict on a smaller sample
	case o.judgesOnlyPresent(): // a repair or an upgrade waits for this verdict
		o.SlowSyncs = problem.Info
	case isTyped("sample"), o.watch > 0:
		o.SlowSyncs = problem.Warning
	default:
		o.SlowSyncs = problem.Warning
		o.MaxSample = healthcheck.LongestSample
	}
}
