package lookback

import (
	"maps"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/machine"
)

func filesOf(texts map[string]string) fstest.MapFS {
	files := fstest.MapFS{}
	for name, text := range texts {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return files
}

func throttling(periods, throttled int64) []machine.Throttling {
	return []machine.Throttling{{Periods: periods, Throttled: throttled}}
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
		}, Process{pid: 7, memory: 100, memoryLimit: 1000, cpu: throttling(163, 154)}},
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
		}, Process{pid: 7, memory: 100, memoryLimit: 1000, cpu: throttling(163, 154)}},
		"outside the namespace of the reader": {map[string]string{
			"proc/7/cgroup":          "0::/../cgroup\n",
			"sys/fs/cgroup/cpu.stat": cpu,
		}, Process{pid: 7, IsHidden: true}},
	} {
		if got := readCgroup(filesOf(tc.files), 7, time.Time{}); !reflect.DeepEqual(got, tc.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestLimits(t *testing.T) {
	t.Parallel()
	before := Process{pid: 7, cpu: throttling(1000, 900)}
	for name, tc := range map[string]struct {
		after Process
		want  string
	}{
		"nothing is known":        {},
		"memory is left":          {after: Process{memory: 89 << 20, memoryLimit: 100 << 20}},
		"little memory is left":   {Process{memory: 90 << 20, memoryLimit: 100 << 20}, "warning m1: etcd uses 90 MiB of its memory limit of 100 MiB, without the page cache"},
		"throttled now":           {Process{pid: 7, cpu: throttling(1010, 905)}, "warning m1: the CPU limit has throttled etcd in 5 of 10 periods during this check"},
		"throttled by the check":  {after: Process{pid: 7, cpu: throttling(1004, 904)}},
		"throttled now and then":  {after: Process{pid: 7, cpu: throttling(1200, 930)}},
		"throttled only before":   {after: Process{pid: 7, cpu: throttling(1010, 900)}},
		"another process is read": {after: Process{pid: 8, cpu: throttling(1010, 910)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantProblems(t, append(MemoryLimit("m1", tc.after, RaftLog{}), Throttling("m1", before, tc.after, false)...), tc.want)
		})
	}
}

func TestTheLimitsOfAParent(t *testing.T) {
	t.Parallel()
	const slice = "sys/fs/cgroup/a.slice/"
	const high = "warning m1: the kernel slows etcd down, because the cgroup /a.slice uses 99 MiB, and its memory.high is 100 MiB"
	const writes = "warning m1: a limit slows etcd's disk down: wiops=10 for the device 8:16 in io.max of the cgroup /a.slice; this check has measured "
	type files = map[string]string
	for name, tc := range map[string]struct {
		changed     files
		hasSlowDisk bool
		want        string
	}{
		"none is reached":     {hasSlowDisk: true},
		"the CPU":             {changed: files{"cpu.stat": "nr_periods 20\nnr_throttled 9\n"}, want: "warning m1: the CPU limit of the parent cgroup /a.slice has throttled etcd in 9 of 10 periods during this check"},
		"the page cache":      {changed: files{"memory.events.local": "low 0\nhigh 848\n"}, want: "info m1: the cgroup /a.slice has reached its memory.high of 100 MiB 848 times"},
		"the heap":            {changed: files{"memory.events.local": "high 1\n", "memory.stat": "anon 100000000\n"}, want: high},
		"memory pressure":     {changed: files{"memory.events.local": "high 1\n", "memory.pressure": "some avg10=70.12 avg60=1.00\n"}, want: high},
		"pressure from below": {changed: files{"memory.pressure": "some avg10=70.12 avg60=1.00\n"}},
		"the writes":          {changed: files{"io.stat": "8:0 wios=0\n8:16 rios=1 wios=110\n"}, want: writes + "10 per second"},
		"some writes":         {changed: files{"io.stat": "8:16 wios=105\n"}},
		"some slow writes":    {files{"io.stat": "8:16 wios=105\n"}, true, writes + "5 per second"},
		"another device":      {changed: files{"io.stat": "8:0 wios=9000\n8:16 wios=100\n"}, hasSlowDisk: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ofSlice := files{
				"etcd/cgroup.procs": "7\n", "cpu.stat": "nr_periods 10\nnr_throttled 0\n",
				"memory.high": "104857600\n", "memory.current": "104000000\n", "memory.stat": "anon 1000\n",
				"io.max": "8:16 rbps=max wbps=max riops=max wiops=10\n", "io.stat": "8:16 wios=100\n",
			}
			read := func(second int64) Process {
				all := files{"proc/7/cgroup": "0::/a.slice/etcd\n"}
				for file, text := range ofSlice {
					all[slice+file] = text
				}
				return readCgroup(filesOf(all), 7, time.Unix(second, 0))
			}
			before := read(1)
			maps.Copy(ofSlice, tc.changed)
			after := read(2)
			wantProblems(t, append(Throttling("m1", before, after, tc.hasSlowDisk), Throttled("m1", after)...), tc.want)
		})
	}
}

func TestThrottled(t *testing.T) {
	t.Parallel()
	wantProblems(t, Throttled("m1", Process{cpu: throttling(30, 30)}), "")
	wantProblems(t, Throttled("m1", Process{cpu: throttling(1000, 249)}), "")
	wantProblems(t, Throttled("m1", Process{cpu: throttling(1000, 250)}), "info m1: since its start, the CPU limit has throttled etcd in 250 of 1000 periods")
}

func TestTheRaftLogIsBlamedOnlyIfItIsLarge(t *testing.T) {
	t.Parallel()
	page, err := cluster.ParseMetrics(strings.NewReader("etcd_debugging_mvcc_total_put_size_in_bytes 1e9\netcd_mvcc_put_total 1e5\n"))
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
		log := RaftLogOf(cluster.Member{Status: &cluster.Status{Version: tc.version}, Metrics: &cluster.Metrics{Last: page}}, tc.flags)
		if next := MemoryLimit("m1", Process{memory: 95 << 20, memoryLimit: 100 << 20}, log)[0].Advice.String(); !strings.Contains(next, tc.want) {
			t.Errorf("%s: got %q, want %q", name, next, tc.want)
		}
	}
}
