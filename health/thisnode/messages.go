package thisnode

import (
	"cmp"
	"context"
	"io/fs"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// recently is how long a failure is worth a note after etcd has started again.
const recently = 2 * time.Minute

// failure is the message with which etcd has ended. Its text is "" if there is none.
type failure struct {
	time   time.Time
	text   string
	isPast bool // etcd has started again
}

// readRuns returns the last runs of the node's etcd, the oldest first. If etcd answers, only recent messages matter,
// and a slow journal must not delay the check.
func readRuns(ctx context.Context, root machine.Root, k Known) []etcdlog.Run {
	timeout, since := 5*time.Second, time.Time{}
	if k.State == Answers {
		timeout, since = 300*time.Millisecond, k.Now.Add(-recently)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return etcdlog.PrintedRuns(ctx, root, k.Node, since)
}

// podRestarts returns how often the kubelet has restarted the static pod.
func podRestarts(root fs.FS, k Known) int {
	logs := distro.PodLogs(root)
	if len(logs) == 0 || k.Node.Journal != "" {
		return 0
	}
	return logs[len(logs)-1].Restarts
}

// lastFailure returns how the latest run has failed, or else the one before it.
func lastFailure(runs []etcdlog.Run) failure {
	for age := range min(2, len(runs)) {
		if found := failureOf(runs[len(runs)-1-age]); found.text != "" {
			found.isPast = age > 0
			return found
		}
	}
	return failure{}
}

// failureOf returns the first failure of a run, because later ones follow from it.
func failureOf(run etcdlog.Run) failure {
	last := lastErrorOf(run)
	for i, l := range run {
		text := cmp.Or(etcdlog.FatalText(l.Text), unitFailure(l.Text))
		level, _ := etcdlog.Logrus(l.Text)
		switch ofHost := etcdlog.HostFailure(l.Text); {
		case ofHost != "" && namesEtcd(ofHost) && isKnown(ofHost):
			text = ofHost
		case text == "" && level == "" && l == last && isKnown(l.Text): // etcd 3.4 writes no level into the journal
			text = l.Text
		}
		if text == "" {
			continue
		}
		stack := stackAfter(text)
		for _, below := range run[i+1:] {
			if place, isOfEtcd := stack.follow(below.Text); isOfEtcd {
				text += place
			}
		}
		return failure{time: l.Time, text: shown(text)}
	}
	return failure{}
}

// withFile returns the failure of an etcd that also has a log file. Its logger writes there, while a wrong flag, the Go
// runtime and systemd still reach the journal. One crash can be in both, and then the file has the better message.
func (printed failure) withFile(filed failure) failure {
	hasFailedSince := printed.text != "" && printed.time.Sub(filed.time) > etcdlog.SameCrash
	if filed.text == "" || hasFailedSince {
		return printed
	}
	return filed
}

// readMessages returns the step that shows all messages of etcd.
func readMessages(n distro.Node) hint.Step {
	switch {
	case n.LogFile() != "":
		return hint.Step{Why: "read its messages", Command: hint.ShellLine("tail", "-n", "30", n.LogFile())}
	case n.Journal != "":
		return hint.Step{Why: "read its messages", Command: "journalctl -n 50 -u " + n.Journal}
	case n.Etcd.Manager == distro.Kubelet:
		return hint.Step{Why: "read its messages", Command: "tail -n 30 /var/log/pods/kube-system_etcd-*/etcd/*.log"}
	}
	return hint.Step{Why: "read its messages"}
}
