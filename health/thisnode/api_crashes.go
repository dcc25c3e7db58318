package thisnode

import (
	"context"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

const apiServerLogs = "var/log/pods/kube-system_kube-apiserver-*/kube-apiserver/*.log"

// APIServerCrashes returns the message with which the API server of a node has ended, or "" if its latest run has
// not failed. count is the number of failed runs that began after since.
func APIServerCrashes(ctx context.Context, root machine.Root, s distro.Service, since time.Time) (message string, count int) {
	for _, r := range kubernetesRuns(ctx, root, s, time.Time{}) {
		message = kubernetesFailure(r)
		if message != "" && r[0].Time.After(since) {
			count++
		}
	}
	return message, count
}

// kubernetesRuns returns the runs of the API server or of the kubelet that have left messages since a time, the oldest first.
func kubernetesRuns(ctx context.Context, root machine.Root, s distro.Service, since time.Time) (runs []etcdlog.Run) {
	if s.Manager == distro.Systemd {
		ctx, cancel := context.WithTimeout(ctx, programTime)
		defer cancel()
		return etcdlog.PrintedRuns(ctx, root, distro.Node{Journal: s.Unit()}, since)
	}
	names, _ := fs.Glob(root, apiServerLogs) // the pattern is valid
	for _, name := range names {
		if info, err := fs.Stat(root, name); err != nil || info.ModTime().Before(since) {
			continue
		}
		text, _ := readEnd(root, name) // the kubelet may have deleted it
		if r := etcdlog.ContainerRun(string(text)); len(r) > 0 {
			runs = append(runs, r)
		}
	}
	slices.SortFunc(runs, func(a, b etcdlog.Run) int { return a[0].Time.Compare(b[0].Time) })
	return runs
}

// kubernetesFailure returns the message after which a program of Kubernetes has ended, or "".
func kubernetesFailure(r etcdlog.Run) string {
	fatal := regexp.MustCompile(`^(?:Error: |panic: |F\d{4} [^\]]*\] |E\d{4} [^\]]*\] "command failed" err=)(.+)`)
	for _, l := range r {
		if found := fatal.FindStringSubmatch(l.Text); found != nil {
			return shown(found[1])
		}
	}
	return shown(submatch(`^E\d{4} [^\]]*\] (.+)`, lastErrorOf(r).Text))
}

// apiCrash is how the last run of an API server has ended. In the zero value, it has not failed.
type apiCrash struct {
	message string
	isLoop  bool // it ends at each start, and not for lack of etcd or of the network
}

// startTime is how long an API server can take to start, and a node to boot.
const startTime = 2 * time.Minute

func readAPICrash(ctx context.Context, root machine.Root, s distro.Service) apiCrash {
	runs := kubernetesRuns(ctx, root, s, time.Time{})
	if len(runs) == 0 {
		return apiCrash{}
	}
	last := runs[len(runs)-1]
	crash := apiCrash{message: kubernetesFailure(last)}
	switch {
	case !cannotStart(last):
	case len(runs) > 1 && cannotStart(runs[len(runs)-2]):
		crash.isLoop = true
	case s.Manager == distro.Kubelet: // it deletes the logs of earlier runs, and its count includes reboots
		crash.isLoop = apiServerRestarts(root) >= manyRestarts && last[0].Time.Sub(machine.Booted(root)) > startTime
	}
	return crash
}

// cannotStart reports whether a run has failed at its start, with an error that does not pass when etcd or the network is back.
func cannotStart(r etcdlog.Run) bool {
	message := kubernetesFailure(r)
	mayPass := containsAny(message, []string{
		"context deadline exceeded", "context canceled", "timed out", "i/o timeout", "connection refused", "etcdserver:", "PostStartHook",
		"cannot assign requested address", "suitable network address",
	})
	return message != "" && !mayPass && r[len(r)-1].Time.Sub(r[0].Time) < startTime
}

// apiServerRestarts returns the kubelet's count of restarts, which is the name of the newest log.
func apiServerRestarts(root machine.Root) int {
	names, _ := fs.Glob(root, apiServerLogs) // the pattern is valid
	if len(names) == 0 {
		return 0
	}
	newest := slices.MaxFunc(names, func(a, b string) int { return changeOf(root.Path("/" + a)).Compare(changeOf(root.Path("/" + b))) })
	restarts, _ := strconv.Atoi(strings.TrimSuffix(path.Base(newest), ".log")) // another file counts as the first run
	return restarts
}

// AfterAPIServerCrash returns the steps for an API server that has ended with an error. A kubelet that has reached no
// API server since its start does not replace a pod, so it would ignore the corrected manifest.
func AfterAPIServerCrash(s distro.Service) hint.Steps {
	if s.Manager == distro.Systemd {
		return hint.Steps{{Why: "read its messages", Command: hint.ShellLine("journalctl", "-n", "50", "-u", s.Unit())}}
	}
	return hint.Steps{
		{
			Why:     "check its settings in " + s.Manifest() + ", and read its messages",
			Command: "tail -n 30 /" + apiServerLogs,
		},
		{Why: "when you have corrected the cause, make the kubelet load the manifest again", Command: "systemctl restart kubelet"},
	}
}

// shouldRun reports whether the node has a service, and no node command has stopped it.
func shouldRun(root fs.FS, s distro.Service) bool {
	if s.Manager == distro.Systemd {
		return !exists(root, s.StopFile())
	}
	return s.Manager == distro.Kubelet && exists(root, s.Manifest())
}

// apiCrashes is only a note if the next start may succeed.
func (f Facts) apiCrashes() []problem.Problem {
	if f.apiCrash.message == "" {
		return nil
	}
	severity, state := problem.Info, "is down"
	if f.apiCrash.isLoop {
		severity, state = problem.Warning, "exits at each start"
	}
	return advise(severity, problem.APIServerCrashes, AfterAPIServerCrash(f.Node.APIServer), "the API server %s; its last run ended with: %s", state, f.apiCrash.message)
}
