package lookback

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
)

// window is how much of etcd's messages a check reads.
const window = 15 * time.Minute

const slowlogNext = "on this node, find the cause:\n  etcdkit slowlog --since 15m"

// Recent is what has happened to the etcd of this node in the last 15 minutes.
type Recent struct {
	// Unread says why a part of the messages was not read, or is "". A node without any messages of etcd has no reason.
	Unread string

	elections []time.Time
	stalls    stalls
	restarts  restarts
	clocks    clocks
	// podRestarts is how often the kubelet has restarted the pod since its manifest was last changed.
	podRestarts int
}

// StartRecent runs readRecent beside a check, until ctx ends. The result waits for it for at most another second, which
// is enough for hundreds of megabytes on an idle machine.
func StartRecent(ctx context.Context, root machine.Root, n distro.Node, now time.Time) (result func() Recent) {
	return start(ctx, func(ctx context.Context) Recent { return readRecent(ctx, root, n, now) })
}

func start(ctx context.Context, read func(context.Context) Recent) (result func() Recent) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan Recent, 1)
	go func() {
		defer cancel()
		done <- read(ctx)
	}()
	return func() Recent {
		defer time.AfterFunc(time.Second, cancel).Stop()
		return <-done
	}
}

// readRecent reads the messages of the etcd of the node below root.
func readRecent(ctx context.Context, root machine.Root, n distro.Node, now time.Time) Recent {
	r := Recent{restarts: restarts{booted: machine.Booted(root)}}
	reader := etcdlog.Reader{Since: now.Add(-window), Visit: r.add, VisitEarlier: r.restarts.addEarlier}
	source, err := reader.ReadNode(ctx, root, n)
	switch {
	case errors.Is(err, fs.ErrPermission):
		r.Unread = "only root can read " + source
	case err != nil && ctx.Err() != nil:
		r.Unread = "reading " + source + " has taken too long"
	}
	if logs := distro.PodLogs(root); n.Journal == "" && len(logs) > 0 {
		r.podRestarts = logs[len(logs)-1].Restarts
	}
	r.forgetPlannedStops(root)
	return r
}

// forgetPlannedStops drops the stops up to the last "node start", which the kubelet counts as a restart of the same pod.
// That command moves a manifest, which changes the time of its directory.
func (r *Recent) forgetPlannedStops(root fs.FS) {
	const kubeletDelay = 30 * time.Second
	if dir, err := fs.Stat(root, strings.TrimPrefix(distro.StoppedManifests, "/")); err == nil {
		r.restarts.earlyStops = slices.DeleteFunc(r.restarts.earlyStops, dir.ModTime().Add(kubeletDelay).After)
	}
}

func (r *Recent) add(e etcdlog.Event) {
	r.restarts.add(e)
	r.clocks.add(e)
	if e.Kind == etcdlog.Election {
		r.elections = append(r.elections, e.Time)
	}
	if r.restarts.state != starting { // a member that starts has to catch up
		r.stalls.add(e)
	}
}

// Problems returns a note for each kind of trouble, or a warning if it has happened often.
func (r Recent) Problems(member string, now time.Time) (all []problem.Problem) {
	report := func(code problem.Code, times []time.Time, what, more, next string) {
		if len(times) == 0 {
			return
		}
		severity := problem.Info
		if len(times) >= often {
			severity = problem.Warning
		}
		last := "just now"
		if age := now.Sub(slices.MaxFunc(times, time.Time.Compare)); age >= time.Second {
			last = output.Roughly(age) + " ago"
		}
		all = append(all, find(severity, member, code, next, "%s %s in the last 15 minutes, most recently %s%s", what, output.Times(len(times)), last, more)...)
	}
	report(problem.RecentElections, r.elections, "an election has changed the leader", "", slowlogNext)

	ends, longest := r.stalls.unplanned()
	report(problem.RecentStalls, ends, "etcd has stalled", ", for up to "+output.Duration(longest), slowlogNext)

	report(problem.RecentRestarts, r.restarts.reboots, "etcd has restarted", ", because its machine has booted without a shutdown",
		"unless you know why, read the end of the previous boot:\n  journalctl -b -1 -n 50")

	// A signal to a service, or to a pod whose manifest has changed, comes from the operator.
	stops := r.restarts.earlyStops
	stops = stops[max(0, len(stops)-r.podRestarts):]
	next := "read its messages before that start, and look for the OOM killer in dmesg"
	cause := ", after it had ended without a signal to stop"
	if len(stops) > 0 {
		next = "unless you have stopped it, look for a failing probe or a wrong cgroup driver:\n  journalctl -u kubelet --since -15min"
		cause = ", after a signal had stopped it soon after its start"
	}
	// The kubelet keeps the messages of only two runs, so its count can be much higher.
	if restarts := len(stops) + len(r.restarts.crashes); r.podRestarts > restarts {
		cause += fmt.Sprintf("; the kubelet has restarted its pod %d times in all", r.podRestarts)
	}
	report(problem.RecentRestarts, slices.Concat(stops, r.restarts.crashes), "etcd has restarted", cause, next)
	return append(all, r.clocks.note(member, now)...)
}
