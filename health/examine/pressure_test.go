package examine

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
)

func TestThePressureDecidesBetweenCPUAndDisk(t *testing.T) {
	t.Parallel()
	const both = "the disk is slow or the CPU is busy"
	p99 := 0.5
	slow := &cluster.Metrics{WALFsync: &cluster.Timing{SampleCount: 100, SampleP99Seconds: &p99, TotalP99Seconds: &p99}}
	report := verdict.Judge(cluster.Facts{Members: []cluster.Member{
		{Name: "m1", Reachable: true, Metrics: slow, Reads: &cluster.Reads{Count: 5, MedianSeconds: 1}},
		{Name: "m2", Reachable: true, Metrics: slow},
		{Name: "m3", Reachable: true},
	}}, cluster.Options{})
	for name, tc := range map[string]struct{ own, cpu, io, want string }{
		"a busy host":             {"m1", "71.20", "2.40", "the CPU of this node is busy: its processes wait 71% of the time for the CPU, and 2% for I/O"},
		"a slow disk":             {"m1", "0.31", "45.00", "the CPU of this node is not busy"},
		"both are under pressure": {"m1", "60.00", "45.00", both},
		"no pressure is counted":  {"m1", "", "", both},
		"the others are slow":     {"m3", "71.20", "2.40", both},
	} {
		root := fstest.MapFS{}
		if tc.cpu != "" {
			root["proc/pressure/cpu"] = &fstest.MapFile{Data: []byte("some avg10=" + tc.cpu + " avg60=1.00 avg300=1.00 total=9\n")}
			root["proc/pressure/io"] = &fstest.MapFile{Data: []byte("some avg10=" + tc.io + " avg60=1.00 avg300=1.00 total=9\n")}
		}
		e := &evidence{Examiner: &Examiner{}, members: report, own: tc.own, pressure: readPressure(root)}
		shared := 0
		for _, p := range advise(e, report.Problems) {
			if strings.HasPrefix(p.Advice.String(), tc.want) {
				shared++
			}
		}
		if shared != 3 {
			t.Errorf("%s: %d problems have the step %q, want the syncs of two members and the reads", name, shared, tc.want)
		}
	}
}
