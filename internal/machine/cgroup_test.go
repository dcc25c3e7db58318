package machine_test

import (
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/internal/machine"
)

func TestTheTightestLimitCounts(t *testing.T) {
	t.Parallel()
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text + "\n")} }
	root := fstest.MapFS{
		"proc/meminfo":                               file("MemFree:  1 kB\nMemAvailable:    8 kB"),
		"sys/fs/cgroup/a/b/memory.max":               file("max"),
		"sys/fs/cgroup/a/memory.max":                 file("5000"),
		"sys/fs/cgroup/a/memory.stat":                file("anon 1000\nfile 3000"),
		"sys/fs/cgroup/memory/memory.limit_in_bytes": file("3000"),
		"sys/fs/cgroup/memory/memory.stat":           file("total_rss 500"),
	}
	for groups, want := range map[string]int64{"0::/": 8192, "0::/a/b": 4000, "0::/../a": 8192, "5:cpu:/a\n4:memory:/docker/x": 2500} {
		root["proc/self/cgroup"] = file(groups)
		if got, isKnown := machine.AvailableMemory(root); got != want || !isKnown {
			t.Errorf("in %q: got %d, %t; want %d", groups, got, isKnown, want)
		}
	}
	if _, isKnown := machine.AvailableMemory(fstest.MapFS{}); isKnown {
		t.Error("the memory is known without /proc")
	}
}
