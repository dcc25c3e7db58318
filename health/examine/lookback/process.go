package lookback

import (
	"cmp"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Process is what the kernel has counted for the cgroup of the node's etcd. What cannot be read is 0.
type Process struct {
	pid int
	// memory omits the page cache, which the kernel frees by itself, and which contains the whole database.
	memory      int64
	memoryLimit int64
	highs       []machine.MemoryHigh
	cpu         []machine.Throttling
	io          []machine.IOLimit
	readAt      time.Time
	// IsHidden means that etcd runs in a cgroup that cannot be seen from here.
	IsHidden bool
}

// ReadProcess reads the cgroup of the etcd of the node below root, in version 1 or 2 of cgroups.
func ReadProcess(root fs.FS, n distro.Node, now time.Time) Process {
	if n.LocalURL == "" {
		return Process{}
	}
	p, found := n.ObservedProcess(root, distro.Service{Program: "etcd"})
	if !found {
		return Process{}
	}
	return readCgroup(root, p.PID, now)
}

func readCgroup(root fs.FS, pid int, now time.Time) Process {
	p, kernel := Process{pid: pid, readAt: now}, machine.ProcessOf(root, pid)
	if kernel.HidesCgroup() {
		p.IsHidden = true
		return p
	}
	p.highs, p.cpu, p.io = kernel.MemoryHighs(), kernel.Throttlings(), kernel.IOLimits()
	for _, group := range slices.Backward(kernel.Memory()) { // etcd's own group comes last
		p.memory = group.Used
		if group.Limit > 0 {
			p.memoryLimit = min(cmp.Or(p.memoryLimit, group.Limit), group.Limit)
		}
	}
	return p
}

// nearlyAll is the share of a limit from which it counts as reached.
const nearlyAll = 0.9

// MemoryLimit warns of a limit at which the kernel kills etcd.
func MemoryLimit(member string, p Process, log RaftLog) []problem.Problem {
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
	return find(problem.Warning, member, problem.MemoryLimit, raise+next, "%s", evidence)
}
