package lookback

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
)

// This file finds the limits that slow etcd down. From outside, they look like a slow disk or a process that hangs.

const (
	cpuLimitNext   = "raise or remove the limit (resources.limits.cpu of a pod, CPUQuota of a service or its slice)"
	memoryHighNext = "raise or remove the limit (MemoryHigh of a service or its slice; for a pod, the kubelet derives it from the resources)"
	ioLimitNext    = "raise or remove the limit (IOWriteIOPSMax, IOWriteBandwidthMax or their IORead counterparts of a service or its slice)"
)

// Throttling returns the limits that have held etcd up between two readings of its process, from before and after a check.
// hasSlowDisk means that etcd has measured slow syncs or commits.
func Throttling(member string, before, after Process, hasSlowDisk bool) []problem.Problem {
	if before.pid != after.pid {
		return nil
	}
	return slices.Concat(memoryHigh(member, after), cpuLimit(member, before, after), ioLimit(member, before, after, hasSlowDisk))
}

// isBraking reports whether memory.high costs more than some page cache, which fills any limit in time.
func isBraking(h machine.MemoryHigh) bool {
	const noticeable = 10 // percent
	fills := func(bytes int64) bool { return float64(bytes) >= nearlyAll*float64(h.Limit) }
	return h.TimesReached > 0 && (fills(h.Used) || (fills(h.Current) && h.Pressure >= noticeable))
}

func memoryHigh(member string, p Process) []problem.Problem {
	i := slices.IndexFunc(p.highs, isBraking)
	if i < 0 {
		return nil
	}
	h := p.highs[i]
	return find(problem.Warning, member, problem.MemoryHigh, memoryHighNext, "the kernel slows etcd down, because the cgroup %s uses %s, and its memory.high is %s",
		output.Printable(h.Group), output.Bytes(h.Current), output.Bytes(h.Limit))
}

// cpuLimit warns if etcd was held up in half of the periods of the check. A period is usually 100 ms, and the
// connections of the check itself can use up one or two, so at least five are required.
func cpuLimit(member string, before, after Process) []problem.Problem {
	const fewest = 5
	for _, now := range after.cpu {
		i := slices.IndexFunc(before.cpu, func(t machine.Throttling) bool { return t.Parent == now.Parent })
		if i < 0 {
			continue
		}
		periods, throttled := now.Periods-before.cpu[i].Periods, now.Throttled-before.cpu[i].Throttled
		if throttled >= fewest && 2*throttled >= periods {
			return find(problem.Warning, member, problem.CPULimit, cpuLimitNext, "%s has throttled etcd in %d of %d periods during this check", nameOf(now), throttled, periods)
		}
	}
	return nil
}

func nameOf(t machine.Throttling) string {
	if t.Parent == "" {
		return "the CPU limit"
	}
	return "the CPU limit of the parent cgroup " + output.Printable(t.Parent)
}

// ioLimit compares the rate of the check with each limit, because the kernel does not count what it has delayed. It
// applies a limit to fractions of a second, so a far lower average explains a disk that seems slow.
func ioLimit(member string, before, after Process, hasSlowDisk bool) []problem.Problem {
	const shortest = 500 * time.Millisecond // the kernel allows bursts
	took := after.readAt.Sub(before.readAt)
	for _, l := range after.io {
		share := nearlyAll
		if hasSlowDisk && strings.HasPrefix(l.Key, "w") {
			share = 0.25
		}
		if rate := float64(l.CountSince(before.io)) / took.Seconds(); took >= shortest && rate >= share*float64(l.PerSecond) {
			return find(problem.Warning, member, problem.IOLimit, ioLimitNext, "a limit slows etcd's disk down: %s; this check has measured %.0f per second", output.Printable(l.String()), rate)
		}
	}
	return nil
}

// Throttled returns notes about the limits that etcd has met before the check. A CPU limit counts from a quarter of the
// periods. The start itself uses all the processor time that it gets, so the periods must cover at least a minute.
func Throttled(member string, p Process) (notes []problem.Problem) {
	const fewestPeriods = 600
	for _, t := range p.cpu {
		if t.Periods >= fewestPeriods && 4*t.Throttled >= t.Periods {
			notes = append(notes, find(problem.Info, member, problem.CPULimitSinceStart, cpuLimitNext,
				"since its start, %s has throttled etcd in %d of %d periods", nameOf(t), t.Throttled, t.Periods)...)
		}
	}
	for _, h := range p.highs {
		if h.TimesReached > 0 && !isBraking(h) {
			notes = append(notes, find(problem.Info, member, problem.MemoryHighSinceStart, "if etcd is slow at times, "+memoryHighNext,
				"the cgroup %s has reached its memory.high of %s %s", output.Printable(h.Group), output.Bytes(h.Limit), output.Times(int(h.TimesReached)))...)
		}
	}
	return notes
}
