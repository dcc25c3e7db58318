package lookback

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Process is what the kernel has counted for the cgroup of the node's etcd. What cannot be read is 0.
type Process struct {
	pid int
	// memory omits the page cache, which the kernel frees by itself, and which contains the whole database.
	memory      int64
	memoryLimit int64
	// periods are the intervals of the CPU limit in which etcd has run, and throttled those in which it was held up.
	periods   int64
	throttled int64
}

// ReadProcess reads the cgroup of the etcd of the node below root, in version 1 or 2 of cgroups.
func ReadProcess(root fs.FS, n distro.Node) Process {
	if n.LocalURL == "" {
		return Process{}
	}
	pids := n.PIDs(root, distro.Service{Program: "etcd"})
	if len(pids) != 1 {
		return Process{}
	}
	return readCgroup(root, pids[0])
}

func readCgroup(root fs.FS, pid int) Process {
	p := Process{pid: pid}
	groups := readText(root, "proc/"+strconv.Itoa(pid)+"/cgroup")

	dir := cgroupFolder(groups, "memory")
	memory := readNumbers(root, dir+"/memory.stat")
	if limit, isV1 := memory["hierarchical_memory_limit"]; isV1 {
		p.memory = memory["total_rss"]
		p.memoryLimit = limit
	} else {
		p.memory = memory["anon"]
		p.memoryLimit, _ = strconv.ParseInt(strings.TrimSpace(readText(root, dir+"/memory.max")), 10, 64) // "max" means unlimited
	}

	cpu := readNumbers(root, cgroupFolder(groups, "cpu")+"/cpu.stat")
	p.periods = cpu["nr_periods"]
	p.throttled = cpu["nr_throttled"]
	return p
}

// cgroupFolder returns the folder with the files of a controller, or "". groups has lines "ID:CONTROLLERS:PATH". The
// line of version 2 has no controllers, and applies to those that no other line names.
func cgroupFolder(groups, controller string) (folder string) {
	const mount = "sys/fs/cgroup"
	for line := range strings.Lines(groups) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) < 3 || strings.HasPrefix(fields[2], "/..") { // outside the cgroup namespace of this process
			continue
		}
		if slices.Contains(strings.Split(fields[1], ","), controller) {
			return path.Join(mount, controller, fields[2])
		}
		if fields[1] == "" {
			folder = path.Join(mount, fields[2])
		}
	}
	return folder
}

func readText(root fs.FS, name string) string {
	text, _ := fs.ReadFile(root, name) // a missing file proves nothing
	return string(text)
}

// readNumbers reads a file with lines "NAME NUMBER".
func readNumbers(root fs.FS, name string) map[string]int64 {
	numbers := map[string]int64{}
	for line := range strings.Lines(readText(root, name)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if n, err := strconv.ParseInt(value, 10, 64); err == nil {
			numbers[key] = n
		}
	}
	return numbers
}

// Limits judges a member by two readings of its process, from before and after a check.
func Limits(member string, before, after Process) []health.Problem {
	return slices.Concat(memoryLimit(member, after), cpuLimit(member, before, after))
}

func memoryLimit(member string, p Process) []health.Problem {
	const nearlyAll = 0.9
	if p.memoryLimit <= 0 || float64(p.memory) < nearlyAll*float64(p.memoryLimit) {
		return nil
	}
	const next = "raise the limit (resources.limits.memory of a pod, MemoryMax of a service), or the kernel may kill etcd\n" +
		"if the memory has grown, look for many watchers or large reads:\n  etcdkit top"
	return find(health.Warning, member, health.KindResources, next, "etcd uses %s of its memory limit of %s, without the page cache",
		output.Bytes(p.memory), output.Bytes(p.memoryLimit))
}

const cpuLimitNext = "raise or remove the limit (resources.limits.cpu of a pod, CPUQuota of a service)"

// cpuLimit warns if etcd was held up in half of the periods of the check. A period is usually 100 ms, and the
// connections of the check itself can use up one or two, so at least five are required.
func cpuLimit(member string, before, after Process) []health.Problem {
	const fewest = 5
	periods := after.periods - before.periods
	throttled := after.throttled - before.throttled
	isHeldUp := throttled >= fewest && 2*throttled >= periods
	if before.pid != after.pid || !isHeldUp {
		return nil
	}
	return find(health.Warning, member, health.KindResources, cpuLimitNext, "the CPU limit has throttled etcd in %d of %d periods during this check", throttled, periods)
}

// Throttled returns a note if the CPU limit has held etcd up in a quarter of the periods since its start. The start
// itself uses all the processor time that it gets, so the periods must cover at least a minute.
func Throttled(member string, p Process) []health.Problem {
	const fewestPeriods = 600
	if p.periods < fewestPeriods || 4*p.throttled < p.periods {
		return nil
	}
	return find(health.Info, member, health.KindResources, cpuLimitNext, "since its start, the CPU limit has throttled etcd in %d of %d periods", p.throttled, p.periods)
}
