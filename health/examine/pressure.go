package examine

import (
	"fmt"
	"io/fs"
	"slices"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// etcd measures a sync by the clock, so a wait for the CPU looks like a slow disk. The kernel counts the two apart.

// pressure has the percentages of about the last ten seconds in which a process of this node has waited.
type pressure struct {
	cpu, io int
	isKnown bool
}

func readPressure(root fs.FS) (p pressure) {
	read := func(resource string, percent *int) bool {
		text, _ := regular.ReadEnd(root, "/proc/pressure/"+resource, 1<<10) // a kernel can lack the file
		_, err := fmt.Sscanf(string(text), "some avg10=%d", percent)
		return err == nil
	}
	p.isKnown = read("cpu", &p.cpu) && read("io", &p.io)
	return p
}

// isSlowDisk reports whether a problem is a measurement of slow syncs or commits.
func isSlowDisk(p problem.Problem) bool {
	return p.Code == problem.SlowSyncs || p.Code == problem.SlowCommits
}

func (e *evidence) hasSlowOwnDisk() bool {
	return slices.ContainsFunc(e.members.Problems, func(p problem.Problem) bool { return p.Member == e.own && isSlowDisk(p) })
}

// diskOrCPU returns the steps for slow syncs of this node's member, or nil if the pressure allows both causes. The check of
// the disk stays, because a quiet member causes little pressure even on a slow one.
func (e *evidence) diskOrCPU() (steps hint.Steps) {
	const idle, busy, factor = 10, 25, 4
	p := e.pressure
	measured := fmt.Sprintf("its processes wait %d%% of the time for the CPU, and %d%% for I/O", p.cpu, p.io)
	const checkDisk = "etcdkit disk check --gentle"
	switch {
	case !p.isKnown || !e.hasSlowOwnDisk():
		return nil
	case p.cpu >= busy && p.cpu >= factor*p.io:
		steps = hint.Steps{
			{Why: "the CPU of this node is busy: " + measured + "; find what uses the CPU", Command: "top"},
			{If: "syncs stay slow with an idle CPU", Why: "check the disk", Command: checkDisk},
		}
	case p.cpu < idle:
		steps = hint.Steps{{Why: "the CPU of this node is not busy: " + measured + "; check the disk of the data directory", Command: checkDisk}}
	default:
		return nil
	}
	if slices.ContainsFunc(e.members.Problems, func(p problem.Problem) bool { return p.Member != e.own && isSlowDisk(p) }) {
		steps = append(steps, hint.Step{Where: hint.On(hint.OtherNodes), Why: "find out whether its disk or its CPU is the cause", Command: "etcdkit health"})
	}
	return steps
}
