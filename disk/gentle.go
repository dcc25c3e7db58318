package disk

import (
	"fmt"
	"time"
)

const (
	// gentleRate and gentleBound keep a measurement from hurting an etcd: an
	// fdatasync shares the filesystem's journal with it. The bound is etcd's
	// usual heartbeat interval.
	gentleRate  = 50
	gentleBound = 100 * time.Millisecond
	// gentleShare is the part of the time in which the disk may work for us.
	gentleShare = 5

	gentleWrites = 200
	gentleRounds = 3
)

// atFullSpeed says how to get the disk's real numbers.
const atFullSpeed = "to measure at full speed, stop the etcd of this node and omit --gentle; if no etcd uses this disk, add --force"

// blamesPauses reports whether the pauses of reduced load may be why a limit was missed. A disk
// that has been idle answers later, but not by as much as etcd's limit.
func blamesPauses(o Outcome) bool {
	return !o.OK && o.Metric != Stalls && (!o.Metric.isLatency() || o.Got < syncLimit)
}

// pauseAfter is how long a gentle measurement rests after a write that took so long.
func pauseAfter(took time.Duration) time.Duration {
	return max(time.Second/gentleRate-took, (gentleShare-1)*took)
}

// tooSlow explains why a gentle measurement stopped.
func tooSlow(took time.Duration) string {
	return fmt.Sprintf("stopped after a sync of %s; with reduced load, the check stops at the first sync slower than %s", FormatSeconds(took.Seconds()), FormatSeconds(gentleBound.Seconds()))
}
