package diagnosis

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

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
	for text := range bytes.Lines(out) {
		var entry struct {
			Message   string `json:"MESSAGE"`
			Micros    int64  `json:"__REALTIME_TIMESTAMP,string"`
			OfProcess string `json:"_SYSTEMD_INVOCATION_ID"`
			OfSystemd string `json:"INVOCATION_ID"`
		}
		if json.Unmarshal(text, &entry) != nil { // the message is binary
			continue
		}
		if id := cmp.Or(entry.OfSystemd, entry.OfProcess, current); id != current || runs == nil {
			current, runs = id, append(runs, nil)
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], line{time.UnixMicro(entry.Micros), entry.Message})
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

// parsePodLog reads lines "TIME STREAM TAG TEXT", or Docker's JSON. It keeps only the beginning of a line that the
// runtime has split, because the rest can begin inside a stored value.
func parsePodLog(text string) (lines run) {
	isRest := len(text) >= maxFileBytes
	for raw := range strings.Lines(text) {
		var entry struct {
			Log  string
			Time time.Time
		}
		if fields := strings.SplitN(raw, " ", 4); len(fields) == 4 && entry.Time.UnmarshalText([]byte(fields[0])) == nil {
			entry.Log = fields[3]
			if fields[2] == "P" {
				entry.Log = strings.TrimSuffix(entry.Log, "\n")
			}
		} else if json.Unmarshal([]byte(raw), &entry) != nil {
			continue
		}
		part, ends := strings.CutSuffix(entry.Log, "\n")
		if !isRest {
			lines = append(lines, line{entry.Time, part})
		}
		isRest = !ends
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

// entry has the fields of a message of etcd that may be shown. Other fields can contain stored values.
type entry struct{ TS, Level, Msg, Error, Panic, Signal string }

// parseEntry reads a line in either format of etcd. Other lines have no level.
func parseEntry(text string) (e entry) {
	if fields := strings.SplitN(text, "\t", 5); len(fields) >= 4 { // --log-format console
		e = entry{TS: fields[0], Level: fields[1], Msg: fields[3]}
		text = fields[len(fields)-1]
	}
	_ = json.Unmarshal([]byte(text), &e) // it keeps the fields that it can read
	return e
}

// fatalText returns the message and the error of a line after which etcd ends, or "".
func fatalText(text string) string {
	for _, beginning := range []string{"panic: ", "fatal error: ", unknownFlag, "invalid value ", "invalid boolean value ", "flag needs an argument", "bad flag syntax"} {
		if strings.HasPrefix(text, beginning) {
			first, _, _ := strings.Cut(text, "\n")
			return first
		}
	}
	entry := parseEntry(text)
	// etcd ends after these two warnings.
	isLast := entry.Msg == invalidFlags || (entry.Msg == "server error" && strings.Contains(entry.Error, removed))
	switch {
	case entry.Level != "fatal" && entry.Level != "panic" && !isLast:
		return ""
	case entry.Msg == "discovery failed" && entry.Error != "": // its words for every failed start
		return entry.Error
	}
	return strings.TrimSuffix(entry.Msg+": "+cmp.Or(entry.Error, entry.Panic), ": ")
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
