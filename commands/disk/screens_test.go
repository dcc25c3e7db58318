package disk

import (
	"testing"

	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/test/support/screens"
)

func TestScreens(t *testing.T) {
	screens.Check(t, "disk-check-table", output.Result{Table: func() ([]string, [][]string) { return diskTable(sampleDisk()) }})
}

func TestATerminalEndsWithTheVerdict(t *testing.T) {
	r := sampleDisk()
	r.Path, r.Filesystem.Type, r.Method, r.Block = "/var/lib/etcd", "ext4", "fdatasync", 2300
	r.Verdict, r.Class = disk.OK, disk.Large
	r.Checks = []disk.Outcome{{Metric: disk.P99, Limit: 0.01, Got: 0.0048, OK: true, Source: disk.Documented}}
	screens.Check(t, "disk-check", diskResult(r, "", nil))
}

func sampleDisk() *disk.Report {
	f := disk.Latency{Count: 2000, P50Seconds: 0.0011, P90Seconds: 0.0019, P99Seconds: 0.0048, P999Seconds: 0.012, MaxSeconds: 0.019}
	return &disk.Report{Fsync: f, IOPS: 840, Rounds: []disk.Round{{Fsync: f, IOPS: 840}, {Fsync: f, IOPS: 790}}}
}
