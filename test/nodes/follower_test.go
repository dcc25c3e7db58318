//go:build nodes

package nodes_test

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// operator has only the output of etcdkit, and does not know the incident. It runs health, follows the steps of the
// first problem, and repeats that until no machine reports one.
type operator struct {
	*recovery
	machines []*machine
	newNode  *machine // that a chore has provided

	// What a person would know, or do.
	values map[string]string       // of placeholders
	facts  map[hint.Condition]bool // all other conditions are false
	chores map[hint.Chore]func(*machine)

	// mark is the state of the data before the incident. An announced loss may take it back to backedUp.
	mark, backedUp string
	hasKubernetes  bool

	printed   string          // by the last command
	followed  map[string]bool // each advice, with the machine that gave it
	wasWarned bool            // of a loss of data
}

// newOperator returns the operator of an etcd without Kubernetes. Its mark, if set, is the value of the key "mark".
func newOperator(t *testing.T, machines ...*machine) *operator {
	return &operator{
		recovery: beginRecovery(t), machines: machines, followed: map[string]bool{}, values: map[string]string{},
		facts:  map[hint.Condition]bool{distro.NoCommandRuns: true, distro.RestoreWasMeant: true, distro.NodeWasStopped: true, distro.NodeIsOnlyStopped: true},
		chores: map[hint.Chore]func(*machine){distro.StartMachines: func(*machine) {}}, // a scenario that turns one off says what becomes of it
	}
}

func (s *site) operator(mark string) *operator {
	o := newOperator(s.t, s.nodes...)
	o.mark, o.hasKubernetes = mark, true
	return o
}

// advice is the first problem that health reports on a machine.
type advice struct {
	Severity, Check, Code, Evidence, Next string
	Steps                                 hint.Steps

	from     *machine
	exitCode int
}

func (a *advice) key() string { return a.from.name + ": " + a.Next }

func (a *advice) String() string {
	return fmt.Sprintf("%s# etcdkit health\n%s: %s\nnext: %s", a.from.name, a.Severity, a.Evidence, a.Next)
}

// follow ends the incident, and checks that the cluster works and has its data.
func (o *operator) follow() {
	o.t.Helper()
	for a := o.ask(o.machines...); a != nil; a = o.ask(o.machines...) {
		o.take(a)
	}
	if len(o.followed) == 0 {
		o.t.Fatal("health has not noticed the incident")
	}
	o.wantWorkingCluster()
}

// ask returns the advice of the first machine that reports a problem, or nil. A program that is just starting or
// ending can look like a problem, so a dead end has to last.
func (o *operator) ask(machines ...*machine) *advice {
	o.t.Helper()
	o.commands++
	for deadline := time.Now().Add(patience / 4); ; time.Sleep(time.Second) {
		a := o.firstAdvice(machines)
		if a == nil {
			return nil
		}
		deadEnd := o.deadEnd(a)
		if deadEnd == "" {
			return a
		}
		if time.Now().After(deadline) {
			o.t.Fatalf("%s:\n%s", deadEnd, a)
		}
	}
}

func (o *operator) firstAdvice(machines []*machine) *advice {
	// The machines share two CPUs, so they can be slow in any scenario.
	ofLoad := []string{"history", "metrics", "network", "resources"}
	for _, m := range running(machines) {
		code, out := m.try("etcdkit health --sample 0 --max-latency 1m -o json >health.json")
		var report struct{ Problems []advice }
		m.readJSON("health.json", &report)
		for _, a := range report.Problems {
			addsNode := a.Code == "two-voters" && o.facts[distro.NodeIsNew]
			if addsNode || (a.Severity != "info" && !slices.Contains(ofLoad, a.Check)) {
				a.from, a.exitCode = m, code
				return &a
			}
		}
		if code != 0 {
			return &advice{Evidence: out, from: m}
		}
	}
	return nil
}

// deadEnd returns why an advice cannot be followed, or "".
func (o *operator) deadEnd(a *advice) string {
	const mostRounds = 12
	steps := o.choose(a.Steps)
	switch {
	case o.followed[a.key()] || len(o.followed) >= mostRounds:
		return "the advice leads in a circle"
	case len(steps) == 0:
		return "no step applies"
	case slices.ContainsFunc(steps, func(s hint.Step) bool { return s.Command == "" && s.Chore == "" }):
		return "a step has no command"
	}
	return ""
}

// choose returns the steps of the first alternative that applies.
func (o *operator) choose(steps hint.Steps) hint.Steps {
	var ways []hint.Steps
	for i, step := range steps {
		if i == 0 || step.Or {
			ways = append(ways, nil)
		}
		ways[len(ways)-1] = append(ways[len(ways)-1], step)
	}
	for _, way := range ways {
		if len(ways) == 1 || o.applies(way[0]) {
			return slices.DeleteFunc(way, func(s hint.Step) bool { return !o.applies(s) })
		}
	}
	return nil
}

func (o *operator) applies(step hint.Step) bool {
	if step.If == distro.MachinesCanReturn || step.If == distro.EnoughCanStart {
		return !o.facts[distro.MachineIsGone] && !o.facts[distro.MachinesAreOff] && !o.facts[distro.AllDataIsLost]
	}
	if len(step.Where.Nodes) == 1 && step.If == distro.WasNotReset(step.Where.Nodes[0]) {
		return !o.facts[distro.WasReset(step.Where.Nodes[0])]
	}
	return step.If == "" || o.facts[step.If]
}

// take follows an advice, and then the next steps that its last command prints.
func (o *operator) take(a *advice) {
	o.t.Helper()
	o.t.Log(a)
	o.followed[a.key()] = true
	o.takeSteps(a.from, a.Steps)
}

func (o *operator) takeSteps(from *machine, steps hint.Steps) {
	o.t.Helper()
	var last *machine
	for _, step := range o.choose(steps) {
		o.wasWarned = o.wasWarned || regexp.MustCompile(`writes .*\blost\b`).MatchString(step.Why)
		for _, m := range o.at(step.Where, from) {
			if step.Command != "etcdkit health" {
				o.do(m, step)
				last = m
			} else if m != from { // its advice replaces the remaining steps
				if a := o.ask(m); a != nil {
					o.take(a)
				}
				return
			}
		}
	}
	if last != nil {
		o.takeSteps(last, last.nextSteps())
	}
}

// answering confirms the questions of etcdkit, and keeps the result of a node command.
const answering = `: >node.json
etcdkit() { case " $* " in *" node "*) command etcdkit "$@" --yes -o json >/root/node.json ;; *) command etcdkit "$@" --yes ;; esac; }
`

// do runs the command of a step, which must succeed, and then does its chore.
func (o *operator) do(m *machine, step hint.Step) {
	o.t.Helper()
	if step.Command != "" {
		command := step.Command
		for name, value := range o.values {
			command = regexp.MustCompile(`\b`+name+`\b`).ReplaceAllLiteralString(command, value)
		}
		m.write("/root/step.sh", answering+command)
		start := time.Now()
		code, out := m.try("bash step.sh")
		o.record(m, command, out, time.Since(start))
		if code != 0 {
			o.t.Fatalf("the advised command has ended with exit code %d", code)
		}
		o.printed = strings.TrimSpace(out)
	}
	if chore := o.chores[step.Chore]; chore != nil {
		chore(m)
	} else if step.Chore != "" || step.Command == "" {
		o.t.Fatalf("the operator does not know how to follow %q", step.Text())
	}
}

// nextSteps returns what the last step has printed as next, if it was a node command. After a stop, that depends on
// what the operator intends.
func (m *machine) nextSteps() hint.Steps {
	var result struct {
		Command string
		Next    hint.Steps
	}
	m.readJSON("node.json", &result)
	m.write("/root/node.json", "")
	if result.Command == "stop" {
		return nil
	}
	return slices.DeleteFunc(result.Next, func(s hint.Step) bool { return s.Where.Scope == "" })
}

// readJSON leaves the value as it is if the file is missing or empty.
func (m *machine) readJSON(name string, value any) {
	m.t.Helper()
	if raw, _ := os.ReadFile(m.path("/root/" + name)); len(raw) > 0 {
		must(m.t, json.Unmarshal(raw, value))
	}
}

// at returns the machines of a place that the machine from has named.
func (o *operator) at(place hint.Place, from *machine) []*machine {
	others := slices.DeleteFunc(slices.Clone(o.machines), func(m *machine) bool { return m == from })
	switch place.Scope {
	case hint.NamedNodes:
		return o.named(place.Nodes)
	case hint.EachNode:
		return running(o.machines)
	case hint.OtherNodes:
		return running(others)
	case hint.AnotherNode:
		return running(others)[:1]
	case hint.NewNode:
		return []*machine{o.newNode}
	default:
		return []*machine{from}
	}
}

func (o *operator) named(names []string) (machines []*machine) {
	for _, name := range names {
		i := slices.IndexFunc(o.machines, func(m *machine) bool { return m.name == name })
		if i < 0 {
			o.t.Fatalf("no machine is called %q", name)
		}
		machines = append(machines, o.machines[i])
	}
	return machines
}

func running(machines []*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m *machine) bool {
		code, _ := m.try("true")
		return code != 0
	})
}
