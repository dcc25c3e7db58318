package etcdlog

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// Run is what one process of etcd has printed.
type Run []Record

// Parts of messages after which etcd exits, although they do not have the level fatal.
const (
	UnknownFlag   = "flag provided but not defined"
	InvalidFlags  = "failed to verify flags"
	MemberRemoved = "permanently removed from the cluster"
)

const failedStart = "failed to start etcd"

// DatabaseLocked is the message of an etcd that has waited ten seconds for its database.
const DatabaseLocked = "db file is flocked by another process, or taking too long"

// SameCrash is the longest time between two messages of one crash.
const SameCrash = 5 * time.Second

// tailBytes is how much of the end of a file is searched for runs.
const tailBytes = 1 << 20

// PrintedRuns returns the last runs of the node's etcd from the journal or the pod's logs, the oldest first.
// It leaves out runs that have printed nothing since the given time, which may be zero.
func PrintedRuns(ctx context.Context, root machine.Root, n distro.Node, since time.Time) []Run {
	if n.Journal == "" {
		return podRuns(root, since)
	}
	args := []string{"--unit", n.Journal, "--lines", "2000", "--output", "json", "--all"}
	if !since.IsZero() {
		args = append(args, fmt.Sprintf("--since=@%d", since.Unix()))
	}
	out, err := journalctl(ctx, root, args...).Output()
	if err != nil { // a part would lack the latest run
		return nil
	}
	return JournalRuns(out)
}

// podRuns reads the last two runs of the static pod.
func podRuns(root fs.FS, since time.Time) (runs []Run) {
	logs := slices.DeleteFunc(distro.PodLogs(root), func(l distro.PodLog) bool { return l.Rotated != "" || l.Changed.Before(since) })
	for _, l := range logs[max(0, len(logs)-2):] {
		text, _ := regular.ReadEnd(root, l.Name, tailBytes) // the kubelet may have deleted it
		runs = append(runs, ContainerRun(string(text)))
	}
	return runs
}

// JournalRuns splits the output of "journalctl -o json" into runs.
func JournalRuns(out []byte) (runs []Run) {
	current := ""
	for text := range strings.Lines(string(out)) {
		record, ok := unwrap(text)
		if !ok {
			continue
		}
		if id := cmp.Or(record.Run, current); id != current || runs == nil {
			current, runs = id, append(runs, nil)
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], record)
	}
	return runs
}

// ContainerRun reads the file of a container. It keeps only the beginning of a line that the
// runtime has split, because the rest can begin inside a stored value.
func ContainerRun(text string) (lines Run) {
	isRest := len(text) >= tailBytes
	for raw := range strings.Lines(text) {
		record, ok := unwrap(raw)
		if !ok {
			continue
		}
		if !isRest {
			lines = append(lines, record)
		}
		isRest = record.IsPart
	}
	return lines
}

// FileRuns returns the runs at the end of etcd's own log file.
func FileRuns(root fs.FS, n distro.Node) (runs []Run) {
	const firstMessage = "Running: "
	name := n.LogFile()
	if name == "" {
		return nil
	}
	text, _ := regular.ReadEnd(root, name, tailBytes) // then nothing is known
	var failed time.Time                              // when the latest run has failed
	for raw := range strings.Lines(string(text)) {
		entry := Parse(raw)
		at := entry.Time
		if at.IsZero() { // the beginning of the part that was read can be inside a stored value
			continue
		}
		followsCrash := !failed.IsZero() && at.Sub(failed) > SameCrash // the first message has the level info, which may be off
		if beginsRun := entry.Text == firstMessage || followsCrash; beginsRun || runs == nil {
			runs = append(runs, nil)
			failed = time.Time{}
		}
		if FatalText(raw) != "" {
			failed = at
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], Record{Time: at, Text: raw})
	}
	return runs
}

// FatalText returns the message and the error of a line after which etcd ends, or "". Other fields can contain
// stored values.
func FatalText(text string) string {
	for _, beginning := range []string{"panic: ", "fatal error: ", UnknownFlag, "invalid value ", "invalid boolean value ", "flag needs an argument", "bad flag syntax"} {
		if strings.HasPrefix(text, beginning) {
			first, _, _ := strings.Cut(text, "\n")
			return first
		}
	}
	m := Parse(text)
	if isFatalOfText := strings.Contains(text, " C | ") || strings.Contains(text, " E | "); m.Text == "" && isFatalOfText {
		m, _ = newTextFormat().find(text)
	}
	return m.fatalText()
}

func (m Message) fatalText() string {
	// etcd ends after these warnings.
	isLast := m.Text == InvalidFlags || m.Text == failedStart || (m.Text == "server error" && strings.Contains(m.Field("error"), MemberRemoved))
	switch {
	case m.Level != "fatal" && m.Level != "panic" && !isLast:
		return ""
	case (m.Text == "discovery failed" || m.Text == failedStart) && m.Field("error") != "": // its words for every failed start
		return m.Field("error")
	}
	return strings.TrimSuffix(m.Text+": "+cmp.Or(m.Field("error"), m.Field("panic")), ": ")
}
