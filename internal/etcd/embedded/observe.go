package embedded

import (
	"time"
	_ "unsafe" // for go:linkname

	"github.com/prometheus/client_golang/prometheus"
	_ "go.etcd.io/etcd/server/v3/storage/backend" // whose commitSec is observed
	_ "go.etcd.io/etcd/server/v3/storage/wal"     // whose walFsyncSec is observed
)

// etcd's histograms of disk latency. Their buckets start at 1 ms and double, which is
// too coarse, so Observe replaces these variables to see each single time. If a release
// of etcd renames them, this still links but observes nothing; the test of Observe
// detects that.
//
//go:linkname walFsync go.etcd.io/etcd/server/v3/storage/wal.walFsyncSec
//go:linkname commit go.etcd.io/etcd/server/v3/storage/backend.commitSec
//nolint:gochecknoglobals // they are etcd's
var walFsync, commit prometheus.Histogram

// Observe calls walSync with the time of each fdatasync of a write-ahead log,
// and committed with that of each commit of a database, by any member of this
// process, until stop. It is called before members start, and stop after they
// have stopped. The functions are called while etcd waits, from several
// goroutines.
func Observe(walSync, committed func(time.Duration)) (stop func()) {
	oldSync, oldCommit := walFsync, commit
	walFsync, commit = observed{oldSync, walSync}, observed{oldCommit, committed}
	return func() { walFsync, commit = oldSync, oldCommit }
}

// observed is a histogram that also reports each observation.
type observed struct {
	prometheus.Histogram
	tell func(time.Duration)
}

func (o observed) Observe(seconds float64) {
	o.Histogram.Observe(seconds)
	o.tell(time.Duration(seconds * float64(time.Second)))
}
