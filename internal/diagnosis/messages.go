package diagnosis

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/diagnosis/etcdlog"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// recently is how long a failure is worth a note after etcd has started again.
const recently = 2 * time.Minute

type line struct {
	time time.Time
	text string
}

// run is what one process of etcd has printed.
type run []line

// failure is the message with which etcd has ended. Its text is "" if there is none.
type failure struct {
	line
	isPast bool // etcd has started again
}

// readRuns returns the last runs of the node's etcd, the oldest first.
func readRuns(ctx context.Context, root fs.FS, k Known) []run {
	if k.Node.Journal == "" {
		return podRuns(root, k)
	}
	timeout := 5 * time.Second
	args := []string{"--unit", k.Node.Journal, "--lines", "2000", "--output", "json", "--all", "--quiet"}
	if k.State == Answers {
		timeout, args = 300*time.Millisecond, append(args, fmt.Sprintf("--since=-%.0fs", recently.Seconds()))
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "journalctl", args...).Output()
	if err != nil { // a part would lack the latest run
		return nil
	}
	return parseJournal(out)
}

func parseJournal(out []byte) (runs []run) {
	current := ""
	for text := range strings.Lines(string(out)) {
		record, ok := etcdlog.Unwrap(text)
		if !ok {
			continue
		}
		if id := cmp.Or(record.Run, current); id != current || runs == nil {
			current, runs = id, append(runs, nil)
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], line{record.Time, record.Text})
	}
	return runs
}

// podRuns reads the last two runs of the static pod.
func podRuns(root fs.FS, k Known) (runs []run) {
	logs := slices.DeleteFunc(distro.PodLogs(root), func(l distro.PodLog) bool {
		isOutdated := k.State == Answers && k.Now.Sub(l.Changed) > recently
		return l.Rotated != "" || isOutdated
	})
	for _, l := range logs[max(0, len(logs)-2):] {
		text, _ := readEnd(root, l.Name) // the kubelet may have deleted it
		runs = append(runs, parsePodLog(string(text)))
	}
	return runs
}

// podRestarts returns how often the kubelet has restarted the static pod.
func podRestarts(root fs.FS, k Known) int {
	logs := distro.PodLogs(root)
	if len(logs) == 0 || k.Node.Journal != "" {
		return 0
	}
	return logs[len(logs)-1].Restarts
}

// parsePodLog reads the file of a container. It keeps only the beginning of a line that the
// runtime has split, because the rest can begin inside a stored value.
func parsePodLog(text string) (lines run) {
	isRest := len(text) >= maxFileBytes
	for raw := range strings.Lines(text) {
		record, ok := etcdlog.Unwrap(raw)
		if !ok {
			continue
		}
		if !isRest {
			lines = append(lines, line{record.Time, record.Text})
		}
		isRest = record.IsPart
	}
	return lines
}

// lastFailure returns how the latest run has failed, or else the one before it.
func lastFailure(runs []run) failure {
	for age := range min(2, len(runs)) {
		for _, l := range runs[len(runs)-1-age] { // later failures follow from the first
			if text := cmp.Or(fatalText(l.text), unitFailure(l.text)); text != "" {
				return failure{line{l.time, shown(text)}, age > 0}
			}
		}
	}
	return failure{}
}

// fatalText returns the message and the error of a line after which etcd ends, or "". Other fields can contain
// stored values.
func fatalText(text string) string {
	for _, beginning := range []string{"panic: ", "fatal error: ", unknownFlag, "invalid value ", "invalid boolean value ", "flag needs an argument", "bad flag syntax"} {
		if strings.HasPrefix(text, beginning) {
			first, _, _ := strings.Cut(text, "\n")
			return first
		}
	}
	entry := etcdlog.Parse(text)
	// etcd ends after these two warnings.
	isLast := entry.Text == invalidFlags || (entry.Text == "server error" && strings.Contains(entry.Field("error"), removed))
	switch {
	case entry.Level != "fatal" && entry.Level != "panic" && !isLast:
		return ""
	case entry.Text == "discovery failed" && entry.Field("error") != "": // its words for every failed start
		return entry.Field("error")
	}
	return strings.TrimSuffix(entry.Text+": "+cmp.Or(entry.Field("error"), entry.Field("panic")), ": ")
}

// shown returns a message as a short line, without the passwords of URLs.
func shown(text string) string {
	const half = 200 // the cause is often at the end
	runes := []rune(regexp.MustCompile(`://[^/\s]*@`).ReplaceAllString(text, "://"))
	if len(runes) > 2*half {
		runes = slices.Concat(runes[:half], []rune(" ... "), runes[len(runes)-half:])
	}
	return output.Printable(string(runes))
}

// readMessages returns the step that shows all messages of etcd.
func readMessages(n distro.Node) distro.Step {
	switch {
	case n.LogFile() != "":
		return distro.Step{Why: "read its messages", Command: hint.ShellLine("tail", "-n", "30", n.LogFile())}
	case n.Journal != "":
		return distro.Step{Why: "read its messages", Command: "journalctl -n 50 -u " + n.Journal}
	case n.Etcd.Manager == distro.Kubelet:
		return distro.Step{Why: "read its messages", Command: "tail -n 30 /var/log/pods/kube-system_etcd-*/etcd/*.log"}
	}
	return distro.Step{Why: "read its messages"}
}
