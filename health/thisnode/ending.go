package thisnode

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// ending is what systemd or the kubelet has done with the last run of etcd. It tells why etcd is down if etcd had no
// time for a fatal message, or had no reason for one.
type ending struct {
	exit     string    // systemd's words, such as "code=killed, status=9/KILL"
	result   string    // systemd's result of a run that has failed, such as "oom-kill"
	failed   time.Time // when systemd has logged that result
	gaveUp   bool      // systemd has reached its limit of starts
	restarts int

	signal   string    // that etcd has received, such as "terminated"
	signaled time.Time // when
	isAgain  bool      // a signal has also ended the run before, shortly before

	lastError   podError // of a program that has ended without a fatal message of etcd
	podError    podError
	breaksOff   bool   // the runs of the pod end again and again, with neither a signal nor a fatal message
	memoryLimit string // as the manifest or the unit has it, or ""
}

// manyRestarts of one pod are more than an operator causes.
const manyRestarts = 3

// stopLoopInterval is the longest time between two signals of one loop. The kubelet waits up to 5 minutes before a start.
const stopLoopInterval = 15 * time.Minute

// endingOf reads the last runs, the oldest first. restarts is the kubelet's count; systemd's is in the messages.
func endingOf(runs []etcdlog.Run, restarts int) ending {
	e := ending{restarts: restarts}
	if len(runs) == 0 {
		return e
	}
	last := runs[len(runs)-1]
	e.exit = ofSystemd(last, `Main process exited, (code=\w+, status=[\w/]+)`)
	e.result = ofSystemd(last, `(?:Failed|Job \S+ failed) with result '([\w-]+)'`)
	if e.result != "" {
		e.failed = endOfLast(runs)
	}
	e.gaveUp = ofSystemd(last, `(Start request repeated too quickly)`) != ""
	e.signal, e.signaled = signalOf(last)
	const counter = `Scheduled restart job, restart counter is at (\d+)`
	count := ofSystemd(last, counter)
	if len(runs) > 1 {
		before := runs[len(runs)-2]
		earlier, at := signalOf(before)
		e.isAgain = earlier != "" && e.signaled.Sub(at).Abs() < stopLoopInterval
		if count == "" {
			count = ofSystemd(before, counter)
		}
	}
	if n, err := strconv.Atoi(count); err == nil {
		e.restarts = n
	}
	return e
}

// ofSystemd returns the group of a pattern in the last message of systemd that begins with the pattern, or "".
func ofSystemd(r etcdlog.Run, pattern string) string {
	for _, l := range slices.Backward(r) {
		if text, ok := systemdText(l.Text); ok {
			if found := submatch("^"+pattern, text); found != "" {
				return found
			}
		}
	}
	return ""
}

// systemdText returns a message of systemd without the name of its unit, and reports whether the line is one.
func systemdText(line string) (string, bool) {
	unit, text, ok := strings.Cut(line, ".service: ")
	return text, ok && !strings.ContainsAny(unit, " \t{\"")
}

// signalOf returns the signal after which etcd has shut down, or "".
func signalOf(r etcdlog.Run) (name string, at time.Time) {
	const message = "received signal; shutting down"
	for _, l := range r {
		if !strings.Contains(l.Text, message) {
			continue
		}
		if entry := etcdlog.Parse(l.Text); entry.Text == message {
			return shown(entry.Field("signal")), l.Time
		}
	}
	return "", time.Time{}
}

// unitFailure returns the message with which systemd says that it could not run etcd at all, or "". systemd uses the
// exit codes from 200 for the steps before it executes a program.
func unitFailure(line string) string {
	text, ok := systemdText(line)
	if !ok {
		return ""
	}
	return submatch(`^((?:Main|Control) process exited, code=exited, status=2\d\d/[A-Z_]+|Failed to load environment files.*)`, text)
}

// unitCauses are the reasons for which systemd cannot run etcd.
func unitCauses() []Cause {
	const reload = ", and run systemctl daemon-reload"
	return []Cause{
		{
			[]string{"status=200/CHDIR"},
			"systemd cannot enter the WorkingDirectory of the unit", "check that its disk is mounted; otherwise, correct WorkingDirectory" + reload, Facts.showUnit,
		},
		{[]string{"status=203/EXEC"}, "systemd cannot execute the binary of the unit", "install the binary, or correct its path" + reload, Facts.showUnit},
		{
			[]string{"status=217/USER", "status=216/GROUP"},
			"the user or the group of the unit does not exist", "create it, or correct User and Group" + reload, Facts.showUnit,
		},
		{
			[]string{"Failed to load environment files"},
			"systemd cannot read an EnvironmentFile of the unit", "put the file back, or correct its path" + reload, Facts.showUnit,
		},
	}
}

func (f Facts) showUnit(next string) hint.Steps {
	return f.repair(next+"; show the unit", "systemctl cat "+f.Node.Journal)
}

// isStoppedByKubelet reports whether the kubelet should run etcd, but has just ended it twice in a row. An operator's
// restarts can look the same, so it also takes several restarts of the same pod.
func (f Facts) isStoppedByKubelet() bool {
	e := f.ending
	isWanted := f.manifest != "" && !f.isKubeletStopped
	isRecent := e.signal != "" && f.Now.Sub(e.signaled) < stopLoopInterval
	repeats := e.isAgain && e.restarts >= manyRestarts
	return isWanted && isRecent && repeats
}

// describeEnding returns the evidence on the last run, or "" after an ordinary stop.
func (f Facts) describeEnding() string {
	e := f.ending
	var parts []string
	switch {
	case e.podError.preventsStart() && !e.podError.isOutOfMemory():
		return e.podError.String()
	case e.podError.isOutOfMemory():
		parts = append(parts, "it has run out of memory", e.podError.String())
	case f.isStoppedByKubelet():
		parts = append(parts, fmt.Sprintf("a signal stops it after each start, last at %s UTC (signal: %s)", e.signaled.UTC().Format(time.DateTime), e.signal))
	case e.lastError.text != "" && f.Node.Host.Program != "":
		parts = append(parts, fmt.Sprintf("%s ended at %s UTC with: %s", e.lastError.program, e.lastError.time.UTC().Format(time.DateTime), e.lastError.text))
		e.failed = time.Time{}
	case e.result != "" && e.exit != "" && !strings.Contains(f.failure.text, e.exit):
		parts = append(parts, "systemd's result is "+e.result+" ("+e.exit+")")
	case e.result != "":
		parts = append(parts, "systemd's result is "+e.result)
	case f.hasFailed():
		return ""
	case e.podError.text != "":
		parts = append(parts, "it ends again and again without a fatal message", e.podError.String())
	case e.breaksOff:
		parts = append(parts, "it ends again and again without a fatal message")
	default:
		return ""
	}
	if e.failed.Unix() > 0 && !f.hasFailed() { // a failure has its own time
		parts[0] += " at " + e.failed.UTC().Format(time.DateTime) + " UTC"
	}
	if e.lastError.text != "" && f.Node.Host.Program == "" {
		parts = append(parts, "its last line was: "+e.lastError.text)
	}
	if e.memoryLimit != "" && !f.hasFailed() && !f.isStoppedByKubelet() {
		parts = append(parts, "its memory limit is "+e.memoryLimit)
	}
	if e.restarts > 0 {
		parts = append(parts, "it was restarted "+output.Count(e.restarts, "time"))
	}
	if e.gaveUp {
		parts = append(parts, "systemd has stopped trying")
	}
	return strings.Join(parts, "; ")
}

// adviseOnEnding returns what to do before the next start of an etcd that has printed no fatal message.
func (f Facts) adviseOnEnding() hint.Steps {
	e := f.ending
	switch {
	case e.podError.isOutOfMemory() && e.memoryLimit != "":
		return hint.Steps{{Why: "raise or remove the memory limit" + inSettings(f.Node)}}
	case e.podError.isOutOfMemory():
		return hint.Steps{{Why: "free memory on this node; list what uses most", Command: "ps -eo rss,comm --sort -rss | head"}}
	case e.podError.preventsStart():
		return f.adviseOnPodError()
	case f.isStoppedByKubelet():
		return hint.Steps{{
			Why:     "the kubelet does that if the liveness probe fails, or if its cgroup driver differs from that of the container runtime; find its reason",
			Command: "journalctl -u kubelet -n 200 | grep -iE 'etcd|sandbox'",
		}}
	case e.breaksOff, e.podError.isBackOff():
		return hint.Steps{{
			Why:     "find out whether it lacks memory or fails a probe, and repair that",
			Command: "journalctl --since -15min | grep -iE 'oom|probe|killing' | tail",
		}}
	case e.lastError.text != "" && f.Node.Host.Program != "":
		return hint.Steps{{Why: "repair that cause; read its messages", Command: "journalctl -n 50 -u " + f.Node.Host.Unit()}}
	case e.result == "dependency":
		return hint.Steps{{Why: "repair the unit that etcd requires, such as a mount", Command: "systemctl list-dependencies " + f.Node.Journal}}
	case e.result == "oom-kill":
		return hint.Steps{{Why: "etcd has run out of memory: raise MemoryMax of its unit, or free memory on this node"}}
	case e.result == "timeout":
		return hint.Steps{{Why: "if the start has timed out, check that the other members run: etcd reports its start to systemd only when it has quorum"}}
	case e.result != "":
		return hint.Steps{readMessages(f.Node)}
	}
	return nil
}
