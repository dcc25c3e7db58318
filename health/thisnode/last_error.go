package thisnode

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// This file finds the last error of a program that has ended, to quote it without a judgment.

// namesEtcd reports whether a message of another program is about etcd.
func namesEtcd(text string) bool {
	return strings.Contains(strings.ToLower(text), "etcd") || regexp.MustCompile(`[:-]23(79|80)\b`).MatchString(text)
}

// lastErrorOf returns what a program has printed directly before systemd reported its failure, or nothing.
func lastErrorOf(r etcdlog.Run) etcdlog.Record {
	exit := slices.IndexFunc(r, func(l etcdlog.Record) bool {
		return strings.Contains(l.Text, ".service: Main process exited, code=exited, status=1/")
	})
	if exit < 1 {
		return etcdlog.Record{}
	}
	last := r[exit-1]
	_, isOfSystemd := systemdText(last.Text)
	if isOfSystemd || strings.HasPrefix(last.Text, "Start") || strings.HasPrefix(last.Text, "Stop") {
		return etcdlog.Record{}
	}
	if etcdlog.Parse(last.Text).Text != "" || strings.Contains(last.Text, `{"`) { // its fields can contain stored values
		return etcdlog.Record{}
	}
	return last
}

// readLastError returns the last error of k3s or RKE2, or else the last line of etcd. printed are the runs of etcd.
func (f Facts) readLastError(ctx context.Context, root machine.Root, printed []etcdlog.Run) podError {
	host, runs := f.Node.Host, printed
	if host.Program == "" && len(runs) > 0 {
		last := lastErrorOf(runs[len(runs)-1])
		return podError{"etcd", last.Time, shown(last.Text)}
	}
	if host.Program != "" && host.Unit() != f.Node.Journal {
		runs = kubernetesRuns(ctx, root, host, machine.Booted(root))
	}
	// systemd starts the next run after five seconds, so the latest one may not have failed yet.
	for age := range min(2, len(runs)) {
		r := runs[len(runs)-1-age]
		if age > 0 && f.Now.Sub(r[len(r)-1].Time) > stopLoopInterval {
			break
		}
		for _, l := range r {
			if strings.HasPrefix(l.Text, "Stopping ") { // systemd stops it on purpose
				return podError{}
			}
			if text := etcdlog.HostFailure(l.Text); text != "" {
				return podError{host.Program, l.Time, shown(text)}
			}
		}
		if text := kubernetesFailure(r); text != "" { // such as a panic
			return podError{host.Program, r[len(r)-1].Time, text}
		}
	}
	return podError{}
}
