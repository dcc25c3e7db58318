package diagnosis

import (
	"context"
	"io/fs"
	"regexp"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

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
	names, _ := fs.Glob(root, "var/log/pods/kube-system_kube-apiserver-*/kube-apiserver/*.log") // the pattern is valid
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

// kubernetesFailure returns the message after which a program of Kubernetes has ended, or "". It omits the details of a file that
// cannot be parsed, because they can quote the keys of an encryption configuration.
func kubernetesFailure(r etcdlog.Run) string {
	fatal := regexp.MustCompile(`^(?:Error: |panic: |F\d{4} [^\]]*\] |E\d{4} [^\]]*\] "command failed" err=)(.+)`)
	details := regexp.MustCompile(`(error while parsing file|error decoding|is missing in).*`)
	for _, l := range r {
		if found := fatal.FindStringSubmatch(l.Text); found != nil {
			return shown(details.ReplaceAllString(found[1], "$1 ..."))
		}
	}
	return ""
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
			Command: "tail -n 30 /var/log/pods/kube-system_kube-apiserver-*/kube-apiserver/*.log",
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

// apiCrashes is only a note, because the verdict is about etcd.
func (f Facts) apiCrashes() []health.Problem {
	if f.apiCrash == "" {
		return nil
	}
	return advise(health.Info, problem.APIServerCrashes, AfterAPIServerCrash(f.Node.APIServer), "the API server is down; its last run ended with: %s", f.apiCrash)
}
