package machine

import (
	"cmp"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// Memory is what a cgroup uses and may use, in bytes.
type Memory struct {
	Used  int64 // without the page cache, which the kernel frees by itself
	Limit int64 // 0 if there is none
}

// Memory returns the memory of the process's cgroup, and then of each parent, whose limit applies too.
func (p Process) Memory() (groups []Memory) {
	mount, own := p.cgroup("memory")
	for dir := own; own != "" && strings.HasPrefix(dir, mount); dir = path.Dir(dir) {
		number := func(file, label string) int64 {
			n, _ := readNumber(p.root, dir+"/"+file, label) // "max" means unlimited
			return n
		}
		limitInV1 := cmp.Or(number("memory.stat", "hierarchical_memory_limit "), number("memory.limit_in_bytes", ""))
		groups = append(groups, Memory{
			Used:  cmp.Or(number("memory.stat", "anon "), number("memory.stat", "total_rss ")),
			Limit: cmp.Or(number("memory.max", ""), limitInV1),
		})
	}
	return groups
}

// Throttling returns the periods of the CPU limit in which the process's cgroup has run, and those in which it was held up.
func (p Process) Throttling() (periods, throttled int64) {
	_, dir := p.cgroup("cpu")
	periods, _ = readNumber(p.root, dir+"/cpu.stat", "nr_periods ")
	throttled, _ = readNumber(p.root, dir+"/cpu.stat", "nr_throttled ")
	return periods, throttled
}

// cgroup returns where a controller is mounted, and the directory of the process below it, or "". Each line is
// "ID:CONTROLLERS:PATH". The line of version 2 has no controllers, and applies to those that no other line names.
func (p Process) cgroup(controller string) (mount, dir string) {
	const base = "sys/fs/cgroup"
	for line := range strings.Lines(p.Text("cgroup")) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch {
		case len(fields) < 3, strings.HasPrefix(fields[2], "/.."): // outside the cgroup namespace of this process
		case slices.Contains(strings.Split(fields[1], ","), controller):
			return path.Join(base, controller), path.Join(base, controller, fields[2])
		case fields[1] == "":
			dir = path.Join(base, fields[2])
		}
	}
	return base, dir
}

// AvailableMemory returns how many bytes this process can take without taking them from others.
func AvailableMemory(root fs.FS) (available int64, isKnown bool) {
	kibibytes, isKnown := readNumber(root, "proc/meminfo", "MemAvailable:")
	available = kibibytes << 10
	for _, group := range Self(root).Memory() {
		if group.Limit > 0 {
			available = min(available, max(group.Limit-group.Used, 0))
		}
	}
	return available, isKnown
}
