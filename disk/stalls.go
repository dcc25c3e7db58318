package disk

import (
	"fmt"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/etcdkit/etcdkit/internal/output"
)

const (
	// stallTime is etcd's default election timeout. A leader whose sync takes longer can lose its role.
	stallTime = time.Second
	// tooManyStalls make a disk slow. A single one may be an accident, such as a pause of the virtual machine.
	tooManyStalls = 2
)

// countStalls adds the stalls among the syncs of a round.
func (r *Report) countStalls(syncs *hdrhistogram.Histogram) {
	if syncs.Max() <= int64(stallTime) {
		return
	}
	for _, bar := range syncs.Distribution() {
		if bar.From > int64(stallTime) && bar.Count > 0 {
			r.Stalls += bar.Count
			r.longestStall = max(r.longestStall, toSeconds(bar.To))
		}
	}
}

// checkStalls returns the limit of the stalls if it is missed. A percentile hides them, because they are few.
func (r *Report) checkStalls() []Outcome {
	if r.Stalls < tooManyStalls {
		return nil
	}
	return r.checkLimits(Requirements{{Stalls, tooManyStalls}}, Derived)
}

// warnOfStalls adds a warning if there was any.
func (r *Report) warnOfStalls() {
	if r.Stalls > 0 {
		r.addWarning("stall", "%s", r.describeStalls())
	}
}

func (r *Report) describeStalls() string {
	return fmt.Sprintf("%s took more than %s, which is etcd's default election timeout; the slowest took %s",
		output.Count(int(r.Stalls), "sync"), output.Duration(stallTime), FormatSeconds(r.slowest()))
}
