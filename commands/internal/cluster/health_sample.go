package cluster

import (
	"time"

	"github.com/etcdkit/etcdkit/health"
)

const (
	defaultSample = time.Second
	longestSample = 5 * time.Second // if the default sample has a slow sync
)

// planSample decides about the parts of the sample that the user has left open. isTyped reports whether a flag was given.
func (o *healthOptions) planSample(isTyped func(flag string) bool) {
	o.SpreadReads = isTyped("sample") && !isTyped("reads")
	switch {
	case isTyped("min-events"): // the user wants no verdict on a smaller sample
	case o.judgesOnlyPresent(): // a repair or an upgrade waits for this verdict
		o.SlowSyncs = health.Info
	case isTyped("sample"), o.watch > 0:
		o.SlowSyncs = health.Warning
	default:
		o.SlowSyncs = health.Warning
		o.MaxSample = longestSample
	}
}
