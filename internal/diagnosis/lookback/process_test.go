package lookback

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/distro"
)

func filesOf(texts map[string]string) fstest.MapFS {
	files := fstest.MapFS{}
	for name, text := range texts {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return files
}

func TestReadCgroup(t *testing.T) {
	t.Parallel()
	const cpu = "nr_periods 163\nnr_throttled 154\n"
	for name, tc := range map[string]struct {
		files map[string]string
		want  Process
	}{
		"version 2": {map[string]string{
			"proc/7/cgroup":                      "0::/pods/a:b\n",
			"sys/fs/cgroup/pods/a:b/memory.stat": "anon 100\nfile 800\n",
			"sys/fs/cgroup/pods/a:b/memory.max":  "1000\n",
			"sys/fs/cgroup/pods/a:b/cpu.stat":    "usage_usec 5\n" + cpu,
		}, Process{pid: 7, memory: 100, memoryLimit: 1000, periods: 163, throttled: 154}},
		"version 2 without limits": {map[string]string{
			"proc/7/cgroup":               "0::/a\n",
			"sys/fs/cgroup/a/memory.stat": "anon 100\n",
			"sys/fs/cgroup/a/memory.max":  "max\n",
		}, Process{pid: 7, memory: 100}},
		"version 2 with a limit on the parent": {map[string]string{
			"proc/7/cgroup":                 "0::/a/b\n",
			"sys/fs/cgroup/a/b/memory.stat": "anon 100\n",
			"sys/fs/cgroup/a/b/memory.max":  "max\n",
			"sys/fs/cgroup/a/memory.stat":   "anon 900\n",
			"sys/fs/cgroup/a/memory.max":    "1000\n",
		}, Process{pid: 7, memory: 100, memoryLimit: 1000}},
		"version 1 beside version 2": {map[string]string{
			"proc/7/cgroup":                      "5:cpuset:/x\n4:memory:/a\n3:cpu,cpuacct:/b\n0::/c\n",
			"sys/fs/cgroup/memory/a/memory.stat": "total_cache 800\ntotal_rss 100\nhierarchical_memory_limit 1000\n",
			"sys/fs/cgroup/cpu/b/cpu.stat":       cpu,
		}, Process{pid: 7, memory: 100, memoryLimit: 1000, periods: 163, throttled: 154}},
		"outside the namespace of the reader": {map[string]string{
			"proc/7/cgroup":          "0::/../cgroup\n",
			"sys/fs/cgroup/cpu.stat": cpu,
		}, Process{pid: 7}},
	} {
		if got := readCgroup(filesOf(tc.files), 7); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestLimits(t *testing.T) {
	t.Parallel()
	before := Process{pid: 7, periods: 1000, throttled: 900}
	for name, tc := range map[string]struct {
		after Process
		want  string
	}{
		"nothing is known":        {},
		"memory is left":          {after: Process{memory: 89 << 20, memoryLimit: 100 << 20}},
		"little memory is left":   {Process{memory: 90 << 20, memoryLimit: 100 << 20}, "warning m1: etcd uses 90 MiB of its memory limit of 100 MiB, without the page cache"},
		"throttled now":           {Process{pid: 7, periods: 1010, throttled: 905}, "warning m1: the CPU limit has throttled etcd in 5 of 10 periods during this check"},
		"throttled by the check":  {after: Process{pid: 7, periods: 1004, throttled: 904}},
		"throttled now and then":  {after: Process{pid: 7, periods: 1200, throttled: 930}},
		"throttled only before":   {after: Process{pid: 7, periods: 1010, throttled: 900}},
		"another process is read": {after: Process{pid: 8, periods: 1010, throttled: 910}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantProblems(t, Limits("m1", before, tc.after, RaftLog{}), tc.want)
		})
	}
}

func TestThrottled(t *testing.T) {
	t.Parallel()
	wantProblems(t, Throttled("m1", Process{periods: 30, throttled: 30}), "")
	wantProblems(t, Throttled("m1", Process{periods: 1000, throttled: 249}), "")
	wantProblems(t, Throttled("m1", Process{periods: 1000, throttled: 250}), "info m1: since its start, the CPU limit has throttled etcd in 250 of 1000 periods")
}

func TestTheRaftLogIsBlamedOnlyIfItIsLarge(t *testing.T) {
	t.Parallel()
	page, err := health.ParseMetrics(strings.NewReader("etcd_debugging_mvcc_total_put_size_in_bytes 1e9\netcd_mvcc_put_total 1e5\n"))
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		version string
		flags   distro.Settings
		want    string
	}{
		"3.6":            {"3.6.4", nil, "--snapshot-catchup-entries"},
		"3.5":            {"3.5.21", nil, "--snapshot-count"},
		"a bounded log":  {"3.6.4", distro.Settings{"snapshot-catchup-entries": "100"}, "watchers"},
		"bounded in 3.5": {"3.5.21", distro.Settings{"snapshot-count": "100", "experimental-snapshot-catchup-entries": "100"}, "watchers"},
	} {
		log := RaftLogOf(health.Member{Status: &health.Status{Version: tc.version}, Metrics: &health.Metrics{Last: page}}, tc.flags)
		if next := Limits("m1", Process{}, Process{memory: 95 << 20, memoryLimit: 100 << 20}, log)[0].Next; !strings.Contains(next, tc.want) {
			t.Errorf("%s: got %q, want %q", name, next, tc.want)
		}
	}
}
