package lookback

import (
	"cmp"
	"fmt"
	"io/fs"
	"slices"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/problem"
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
	p, found := n.ObservedProcess(root, distro.Service{Program: "etcd"})
	if !found {
		return Process{}
	}
	return readCgroup(root, p.PID)
}

func readCgroup(root fs.FS, pid int) Process {
	p, kernel := Process{pid: pid}, machine.ProcessOf(root, pid)
	p.periods, p.throttled = kernel.Throttling()
	for _, group := range slices.Backward(kernel.Memory()) { // etcd's own group comes last
		p.memory = group.Used
		if group.Limit > 0 {
			p.memoryLimit = min(cmp.Or(p.memoryLimit, group.Limit), group.Limit)
		}
	}
	return p
}

// Limits judges a member by two readings of its process, from before and after a check.
func Limits(member string, before, after Process, log RaftLog) []health.Problem {
	return slices.Concat(memoryLimit(member, after, log), cpuLimit(member, before, after))
}

func memoryLimit(member string, p Process, log RaftLog) []health.Problem {
	const nearlyAll = 0.9
	if p.memoryLimit <= 0 || float64(p.memory) < nearlyAll*float64(p.memoryLimit) {
		return nil
	}
	const raise = "raise the limit (resources.limits.memory of a pod, MemoryMax of a service), or the kernel may kill etcd\n"
	evidence := fmt.Sprintf("etcd uses %s of its memory limit of %s, without the page cache", output.Bytes(p.memory), output.Bytes(p.memoryLimit))
	next := "if the memory has grown, look for many watchers or large reads:\n  etcdkit top"
	// Go lets its heap grow to twice the live data, so a quarter explains half of the memory.
	if 4*log.bytes >= p.memory {
		evidence += fmt.Sprintf("; the raft log keeps the latest writes in memory, which are up to %s", output.Bytes(log.bytes))
		next = "to keep fewer of them, restart the members one at a time with " + log.remedy + "; a follower that lags then needs a snapshot sooner"
	}
	return find(health.Warning, member, problem.MemoryLimit, raise+next, "%s", evidence)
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
	return find(health.Warning, member, problem.CPULimit, cpuLimitNext, "the CPU limit has throttled etcd in %d of %d periods during this check", throttled, periods)
}

// Throttled returns a note if the CPU limit has held etcd up in a quarter of the periods since its start. The start
// itself uses all the processor time that it gets, so the periods must cover at least a minute.
func Throttled(member string, p Process) []health.Problem {
	const fewestPeriods = 600
	if p.periods < fewestPeriods || 4*p.throttled < p.periods {
		return nil
	}
	return find(health.Info, member, problem.CPULimitSinceStart, cpuLimitNext, "since its start, the CPU limit has throttled etcd in %d of %d periods", p.throttled, p.periods)
}
