package node_test

import (
	"bufio"
	"cmp"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
)

// An order is a command line for a machine, or a change of its power.
type order struct {
	on    *machine
	line  string // without "etcdkit", and without the flags that every command gets
	power powerChange
	delay time.Duration // after the beginning of the step
	cut   *interruption // nil if the command runs to its end
}

type powerChange string

const (
	powerOff   powerChange = "loses its power"
	powerOn    powerChange = "boots"
	powerCycle powerChange = "reboots"
)

// An interruption ends a command during one of its steps.
type interruption struct {
	place   float64       // selects the step: from 0 for the first, to nearly 1 for the last
	after   time.Duration // since the command has announced that step
	signal  syscall.Signal
	reboots bool
}

// An outcome is an order that was carried out.
type outcome struct {
	order
	code           int
	stdout, stderr string
	hasBegun       bool // the command has announced a step
	hasBooted      bool
	source         *generation // the member folder when the command was typed; nil if it had never served
}

func ordersFor(machines []*machine, same order) (orders []order) {
	for _, m := range machines {
		same.on = m
		orders = append(orders, same)
	}
	return orders
}

// verb returns the name of a node command, or "".
func (r order) verb() string {
	if words := strings.Fields(r.line); len(words) > 1 && words[0] == "node" {
		return words[1]
	}
	return ""
}

func (r order) isJob() bool { return r.verb() == "restore" || r.verb() == "rejoin" }

func (r order) isStart() bool { return r.verb() == "start" || r.verb() == "restart" }

func (r order) startsEtcd() bool { return r.isJob() || r.isStart() }

// arguments adds the answers to all questions, and limits that suit a busy test machine.
func (r order) arguments() []string {
	line := r.line + " --command-timeout 5s"
	switch {
	case r.verb() != "":
		line += " --yes --deadline 30s"
	case strings.HasPrefix(r.line, "health"):
		line += " -o json --sample 0 --reads 1 --max-latency 1m"
	case strings.Contains(r.line, "member "):
		line += " --yes"
	}
	if r.verb() == "restore" && !r.on.hasAPIServer() {
		line += " --api-servers-stopped"
	}
	return strings.Fields(line)
}

func (m *machine) hasAPIServer() bool {
	return m.has(apiManifest) || m.has("/etc/kubernetes/stopped-manifests/kube-apiserver.yaml")
}

func (o *operator) execute(r order) outcome {
	if r.power == "" {
		return o.typeCommand(r)
	}
	o.trace.event(r.on, "%s", r.power)
	switch r.power {
	case powerOff:
		r.on.powerOff()
		r.on.link("del")
	case powerOn:
		r.on.link("add")
		r.on.reboot()
	case powerCycle:
		r.on.reboot()
	}
	return outcome{order: r, hasBooted: r.power != powerOff}
}

// typeCommand runs a command. It interrupts it from outside, so that it works with every build.
func (o *operator) typeCommand(r order) outcome {
	result := outcome{order: r, source: o.ledger.generationOf(r.on)}
	cmd := r.on.command(append([]string{cmp.Or(*otherProgram, self(o.t))}, r.arguments()...)...)
	var stdout strings.Builder
	cmd.Env = append(cmd.Env, asProgram+"=1")
	cmd.Stdout = &stdout
	stderr, err := cmd.StderrPipe()
	must(o.t, err)
	o.trace.event(r.on, "# etcdkit %s", r.line)
	must(o.t, cmd.Start())
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		result.stderr += lines.Text() + "\n"
		o.trace.event(r.on, "    %s", lines.Text())
		var index, count int
		if _, err := fmt.Sscanf(strings.TrimPrefix(lines.Text(), "etcdkit: "), "[%d/%d]", &index, &count); err != nil {
			continue
		}
		result.hasBegun = true
		if r.cut != nil && index == 1+int(r.cut.place*float64(count)) {
			o.interrupt(r, cmd.Process)
		}
	}
	_ = cmd.Wait() // the exit code says how it has ended
	result.code = cmd.ProcessState.ExitCode()
	result.stdout = stdout.String()
	for line := range strings.Lines(result.shown()) {
		line = strings.TrimRight(line, " \n")
		if line != "" {
			o.trace.event(r.on, "    %s", line)
		}
	}
	o.trace.event(r.on, "exit %d of %s", result.code, r.line)
	wasKilled := result.code == killed && r.cut != nil
	if wasKilled && r.cut.reboots {
		result.hasBooted = o.execute(order{on: r.on, power: powerCycle}).hasBooted
	}
	return result
}

func (o *operator) interrupt(r order, process *os.Process) {
	time.AfterFunc(r.cut.after, func() {
		if process.Signal(r.cut.signal) == nil {
			o.trace.event(r.on, "signal: %v", r.cut.signal)
		}
	})
}

// shown returns the standard output for the trace: of a report of health, only the verdict and the problems.
func (r outcome) shown() string {
	report, ok := r.healthReport()
	if !ok {
		return r.stdout
	}
	lines := []string{report.Verdict}
	for _, p := range report.Problems {
		lines = append(lines, fmt.Sprintf("%s: %s: %s", p.Severity, p.Member, p.Evidence), "  next: "+p.Next)
	}
	return strings.Join(lines, "\n")
}

// A trace tells what has happened in a sequence, in the order of time.
type trace struct {
	began time.Time
	mu    sync.Mutex
	lines []string
}

func (t *trace) add(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = append(t.lines, fmt.Sprintf(format, args...))
}

func (t *trace) event(m *machine, format string, args ...any) {
	t.add("%6.1fs %s %s", time.Since(t.began).Seconds(), m.name, fmt.Sprintf(format, args...))
}

func (t *trace) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.Join(t.lines, "\n")
}
