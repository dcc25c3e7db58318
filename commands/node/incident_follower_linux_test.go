package node_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// A follower has only the output of etcdkit, and what a person can see at the machines. It runs health, follows the
// steps of the first problem, and repeats that until no node reports one.
type follower struct {
	*incident
	followed  map[string]int // how often, by the advice and its machine
	newNode   *machine
	wasWarned bool // of lost writes

	stuckAt string // why it has given up, or ""
}

// A finding is a problem that health reports on a machine.
type finding struct {
	Severity, Check, Code, Evidence, Next string
	Steps                                 hint.Steps
	from                                  *machine
}

// The ways in which an incident fails. Only the last one does harm.
const (
	deadEnd = "DEAD END"
	harm    = "HARM"
)

// withPicture is how a rare state ends.
const withPicture = "health has no plan, and describes each node"

func (f *follower) fail(kind, format string, args ...any) {
	f.t.Fatalf("%s: %s", kind, fmt.Sprintf(format, args...))
}

func (in *incident) follow() {
	f := &follower{incident: in, followed: map[string]int{}}
	hadLateWrite := f.hasLateWrite()
	nodes := f.nodes()
	start := cmp.Or(in.start, oneOf(in.operator, nodes...))
	for f.stuckAt == "" {
		problem := f.ask(start, true)
		if problem == nil {
			break
		}
		servedAll := f.servesAllWrites()
		f.take(problem)
		if servedAll && !f.servesAllWrites() && f.wanted == nil {
			f.fail(harm, "the cluster with all writes has given up its quorum")
		}
	}
	switch {
	case hadLateWrite && !f.hasLateWrite() && !f.wasWarned:
		f.fail(harm, "a write is lost, and no step has said so")
	case f.isRare && !strings.HasPrefix(f.stuckAt, withPicture):
		f.fail(deadEnd, "want %q, got %q", withPicture, f.stuckAt)
	case f.isRare:
	case f.stuckAt != "" && f.mustEnd:
		f.fail(deadEnd, "%s", f.stuckAt)
	case f.stuckAt != "":
		f.t.Logf("NOT ENDED, but no harm: %s", f.stuckAt)
	case len(f.seen.clusters) != 1:
		f.fail(harm, "health is quiet, but %d clusters take writes", len(f.seen.clusters))
	case len(f.seen.clusters[0].machines) != len(f.nodes()):
		f.fail(harm, "health is quiet, but a node takes no writes")
	case slices.ContainsFunc(f.nodes(), func(m *machine) bool { return strings.Contains(m.read(m.settings()), "force-new-cluster") }):
		f.fail(harm, "health is quiet, but the next start of a member splits the cluster")
	case f.mostWrites() == 0:
		f.fail(harm, "health is quiet, but the cluster lacks the keys of its backup")
	}
}

// hasLateWrite reports whether a machine has the write that the backup lacks, even one that is turned off.
func (f *follower) hasLateWrite() bool {
	return slices.ContainsFunc(f.all, func(m *machine) bool { return f.writesStoredOn(m) == 2 })
}

// writesOn returns how many keys of the ledger the etcd of a machine has, also without quorum.
func (f *follower) writesOn(m *machine) (count int) {
	if known, ok := f.writes[m]; ok || !f.seen.of(m).answers() {
		return known
	}
	_ = f.oracle.withClient(m, func(ctx context.Context, client *clientv3.Client) error {
		resp, err := client.Get(ctx, ledgerPrefix, clientv3.WithPrefix(), clientv3.WithSerializable())
		if err != nil { // it waits for its peers
			count = f.writesInFiles(m)
			return err
		}
		count = len(resp.Kvs)
		return nil
	})
	f.writes[m] = count
	return count
}

func (f *follower) mostWrites() (most int) {
	for _, m := range f.all {
		most = max(most, f.writesOn(m))
	}
	return most
}

func (f *follower) servesAllWrites() bool {
	return slices.ContainsFunc(f.seen.clusters, func(c writable) bool { return f.writesOn(c.machines[0]) == 2 })
}

// shell runs a command line on a machine.
func (f *follower) shell(m *machine, line string) (code int, stdout, stderr string) {
	cmd := m.command("sh", "-c", line)
	var out, errs strings.Builder
	cmd.Dir, cmd.Stdout, cmd.Stderr = m.root, &out, &errs
	_ = cmd.Run() // the exit code says how it has ended
	return cmd.ProcessState.ExitCode(), out.String(), errs.String()
}

// health returns the first problem on a machine that is not one of a busy test machine, or nil.
func (f *follower) health(m *machine) *finding {
	code, stdout, stderr := f.shell(m, "etcdkit health -o json --sample 0 --reads 1 --max-latency 1m")
	var report struct{ Problems []finding }
	_ = json.Unmarshal([]byte(stdout), &report) // a failure has no report
	isListedElsewhere := func(s sight) bool { return s.listsVoter(m) || f.seen.of(m).listsVoter(s.machine) }
	otherSide := f.seen.machines(func(s sight) bool { return f.isSplit(m, s.machine) && isListedElsewhere(s) })
	if code == 0 && otherSide != nil && !f.hasClosedPort {
		f.fail(harm, "health exits 0 on %s, although %s runs another cluster", m.name, namesOfMachines(otherSide))
	}
	for _, p := range report.Problems {
		addsNode := slices.Contains([]string{"two-voters", "even-voters"}, p.Code) && p.Steps != nil && f.awaitedMachine() != nil
		isOfLoad := slices.Contains([]string{"metrics", "resources"}, p.Check) || strings.HasPrefix(p.Code, "recent")
		if addsNode || (p.Severity != "info" && !isOfLoad) {
			p.from = m
			return &p
		}
	}
	if code != 0 {
		return &finding{Evidence: stderr, from: m}
	}
	return nil
}

// awaitedMachine returns a machine that was reset or is gone, and that the operator wants back as a node, or nil.
func (f *follower) awaitedMachine() *machine {
	return append(f.seen.machines(func(s sight) bool { return f.isReset[s.machine] || f.isGone[s.machine] }), nil)[0]
}

// isSplit reports whether two machines take writes in two clusters.
func (f *follower) isSplit(a, b *machine) bool {
	hasBoth := func(c writable) bool { return slices.Contains(c.machines, a) && slices.Contains(c.machines, b) }
	return f.seen.takesWrites(a) && f.seen.takesWrites(b) && !slices.ContainsFunc(f.seen.clusters, hasBoth)
}

// ask returns the problem on a machine, and with goesOn, else on the next node that has one. An etcd that is just
// starting or ending can look like a problem, so a dead end has to be seen twice.
func (f *follower) ask(start *machine, goesOn bool) *finding {
	machines := []*machine{start}
	if goesOn {
		machines = slices.DeleteFunc(f.nodes(), func(m *machine) bool { return m == start })
		if slices.Contains(f.nodes(), start) {
			machines = slices.Insert(machines, 0, start)
		}
	}
	for _, m := range machines {
		problem := f.health(m)
		if problem != nil && f.whyStuck(problem) != "" {
			f.look()
			problem = f.health(m)
		}
		if problem == nil {
			continue
		}
		f.trace.event(m, "# etcdkit health\n%s %s: %s\nnext: %s", problem.Severity, problem.Code, problem.Evidence, problem.Next)
		if why := f.whyStuck(problem); why != "" {
			_, report, errs := f.shell(m, "etcdkit health -o wide --sample 0 --reads 1 --max-latency 1m")
			f.trace.event(m, "the whole report:\n%s%s", errs, report)
			f.stuckAt = why + ": " + problem.Code
			return nil
		}
		return problem
	}
	return nil
}

// keyOf identifies a round by its steps and by the state of the machines. After a repair, the same steps, such as to run
// health on another node, are progress and no circle.
func (f *follower) keyOf(p *finding) string {
	key := fmt.Sprint(p.from.name, f.choose(p.from, p.Steps), f.seen, f.hasClosedPort)
	for _, m := range f.nodes() {
		key += fmt.Sprint(m.obstacles())
	}
	return key
}

func (f *follower) whyStuck(p *finding) string {
	const mostRounds = 12
	isAction := func(s hint.Step) bool { return s.Command != "" || s.Chore != "" }
	switch {
	case slices.ContainsFunc(f.choose(p.from, p.Steps), func(s hint.Step) bool { return s.Chore == distro.CopyData }):
		return withPicture
	case f.followed[f.keyOf(p)] > 0 || len(f.followed) >= mostRounds:
		return "the advice leads in a circle"
	case !slices.ContainsFunc(f.choose(p.from, p.Steps), isAction):
		return "no step applies"
	}
	return ""
}

// choose returns the steps of the first alternative that applies.
func (f *follower) choose(from *machine, steps hint.Steps) hint.Steps {
	var ways []hint.Steps
	for i, step := range steps {
		if i == 0 || step.Or {
			ways = append(ways, nil)
		}
		ways[len(ways)-1] = append(ways[len(ways)-1], step)
	}
	for _, way := range ways {
		if len(ways) == 1 || f.applies(from, way[0]) {
			return slices.DeleteFunc(way, func(s hint.Step) bool { return !f.applies(from, s) })
		}
	}
	return nil
}

// applies decides a condition as a person would who goes to the machines. All that it does not know are false.
func (f *follower) applies(from *machine, step hint.Step) bool {
	text := string(step.If)
	named := f.seen.machines(func(s sight) bool {
		return strings.Contains(text, s.machine.name) || strings.Contains(text, s.machine.address)
	})
	canReturn := f.seen.machines(func(s sight) bool { return s.isOff && !f.isGone[s.machine] }) != nil
	othersHaveData := f.seen.machines(func(s sight) bool { return s.machine != from && f.hasData(s.machine) }) != nil
	switch step.If {
	case "", distro.NoCommandRuns, distro.RestoreWasMeant, distro.ClusterHadData:
		return true
	case distro.MachinesCanReturn:
		return canReturn
	case distro.MachineIsGone:
		return !canReturn
	case distro.MachinesAreOff:
		return !f.canRegainQuorum()
	case distro.NodeIsNew:
		return f.awaitedMachine() != nil
	case distro.OthersHaveData:
		return othersHaveData
	case distro.OnlyThisNodeHasData:
		return !othersHaveData
	case distro.RestoredHere:
		return !f.applies(from, hint.Step{If: distro.OthersHaveNewerData})
	case distro.OthersHaveNewerData:
		return slices.ContainsFunc(f.nodes(), func(m *machine) bool { return f.writesStoredOn(m) > f.writesStoredOn(from) })
	case distro.ClusterRunsElsewhere:
		return slices.ContainsFunc(f.nodes(), func(m *machine) bool { return m != from && f.seen.takesWrites(m) })
	case distro.InitialPeerRuns:
		isNamed := func(m *machine) bool { return m != from && strings.Contains(from.read(from.settings()), m.peerURL()) }
		return slices.ContainsFunc(f.nodes(), func(m *machine) bool { return isNamed(m) && f.seen.of(m).answers() })
	case distro.NodeWasStopped, distro.NodeIsOnlyStopped: // machinesOf decides for each node
		return true
	case distro.NodeStartedEmpty: // takeSteps decides for each node
		return true
	case distro.NodeWasReset:
		return len(f.seen.machines(func(s sight) bool { return f.isReset[s.machine] })) > 0
	case distro.AllDataIsLost:
		return !othersHaveData && !f.hasData(from)
	case distro.MemberIsNotComing:
		return true
	case distro.EnoughCanStart:
		return f.canRegainQuorum()
	case distro.TooFewCanStart:
		return !f.canRegainQuorum()
	}
	switch {
	case strings.Contains(text, "has the right data") && f.wanted != nil:
		return slices.Contains(named, f.wanted)
	case strings.Contains(text, "has the right data") && named != nil:
		return f.writesStoredOn(named[0]) == max(f.mostWrites(), f.writesStoredOn(from))
	case named == nil:
		return false
	}
	m := named[0]
	return slices.ContainsFunc([]string{m.name, m.address}, func(node string) bool {
		return map[hint.Condition]bool{
			distro.WasReset(node): f.isReset[m], distro.WasNotReset(node): !f.isReset[m], distro.StillHasEtcd(node): !f.isReset[m],
			distro.HasItsData(node): !f.hasLostData[m], distro.HasLostItsData(node): f.hasLostData[m],
			distro.StartedEmpty(node): !f.hasData(m), distro.StartedWithData(node): f.hasData(m),
		}[step.If]
	})
}

// obstacles keep the node commands from working on a machine.
type obstacles struct{ isKubeletStopped, hasSecondManifest, forcesNewCluster bool }

func (m *machine) obstacles() obstacles {
	return obstacles{m.has(kubeletStopped), m.has(m.settings() + ".bak"), strings.Contains(m.anyManifest(), "force-new-cluster")}
}

// writesStoredOn is writesOn for a machine whose etcd may be stopped.
func (f *follower) writesStoredOn(m *machine) int {
	if f.seen.of(m).answers() {
		return f.writesOn(m)
	}
	return f.writesInFiles(m)
}

// writesInFiles returns how many keys of the ledger are in the database or the WAL of a machine that is not gone.
func (f *follower) writesInFiles(m *machine) (count int) {
	dir := regexp.MustCompile(`--data-dir=(\S+)`).FindStringSubmatch(m.anyManifest())
	if dir == nil || f.isGone[m] {
		return 0
	}
	for _, key := range []string{backedUp, notBackedUp} {
		if slices.ContainsFunc(m.glob(dir[1]+"/member/*/*"), func(name string) bool { return strings.Contains(m.readBeginning(name), key) }) {
			count++
		}
	}
	return count
}

// canRegainQuorum reports whether most voters of a cluster without quorum still have their data.
func (f *follower) canRegainQuorum() bool {
	return slices.ContainsFunc(f.seen.sights, func(own sight) bool {
		able := f.seen.machines(func(s sight) bool {
			return own.listsVoter(s.machine) && !f.isGone[s.machine] && (s.cluster == own.cluster || !f.hasLostData[s.machine])
		})
		return own.answers() && !f.seen.takesWrites(own.machine) && len(able) > own.voters()/2
	})
}

// hasData reports whether a machine has the keys of the backup.
func (f *follower) hasData(m *machine) bool { return f.writesStoredOn(m) > 0 }

func (f *follower) take(p *finding) {
	f.followed[f.keyOf(p)]++
	f.trace.add("round %d", len(f.followed))
	f.takeSteps(p.from, p.Steps)
	f.look()
}

// takeSteps follows some steps, and then the next ones that the last node command prints.
func (f *follower) takeSteps(from *machine, steps hint.Steps) {
	var last *machine
	for _, step := range f.choose(from, steps) {
		f.wasWarned = f.wasWarned || regexp.MustCompile(`writes .*\blost\b`).MatchString(step.Why)
		for _, m := range f.machinesOf(step, steps, from) {
			if f.stuckAt != "" {
				return
			}
			step := step // for this machine
			if hasCondition(steps, distro.NodeStartedEmpty) && strings.HasPrefix(step.Command, distro.RejoinCommand) && !f.hasData(m) && m.has(ownData+"/member") {
				step.Command += " --force"
			}
			if isHealth := regexp.MustCompile(`^etcdkit (--\S+ )*health$`).MatchString(step.Command); !isHealth {
				f.do(m, step)
				last = m
			} else if m != from || last != nil || step.Where.Scope == hint.ThisNode { // its advice replaces the remaining steps
				f.look()
				if p := f.ask(m, false); p != nil {
					f.take(p)
				}
				return
			}
		}
	}
	if last == nil {
		return
	}
	var result struct {
		Command string
		Next    hint.Steps
	}
	_ = json.Unmarshal([]byte(last.read("/run/node.json")), &result) // it is empty after another command
	last.write("/run/node.json", "")
	if result.Command != "stop" { // what follows a stop depends on what the operator intends
		isForLater := func(s hint.Step) bool { return s.Where.Scope == "" && s.Command != "" }
		f.takeSteps(last, slices.DeleteFunc(result.Next, isForLater))
	}
}

// machinesOf returns where to follow one of some steps. A condition about "the node" is decided for each one.
func (f *follower) machinesOf(step hint.Step, all hint.Steps, from *machine) []*machine {
	switch {
	case step.If == distro.NodeWasStopped, step.If == distro.NodeIsOnlyStopped:
		return slices.DeleteFunc(f.nodes(), func(m *machine) bool {
			hasOtherTrouble := step.If == distro.NodeIsOnlyStopped && f.hasLostData[m]
			return !slices.ContainsFunc(step.Where.Nodes, m.isCalled) || !m.has(distro.StoppedManifests+"/etcd.yaml") || hasOtherTrouble
		})
	case hasCondition(all, distro.NodeWasReset), strings.HasPrefix(step.Why, "keep etcd stopped"): // a node that was reset has no etcd
		return slices.DeleteFunc(f.at(step.Where, from), func(m *machine) bool { return f.isReset[m] })
	}
	return f.at(step.Where, from)
}

func hasCondition(steps hint.Steps, condition hint.Condition) bool {
	return slices.ContainsFunc(steps, func(s hint.Step) bool { return s.If == condition })
}

func (m *machine) isCalled(name string) bool { return name == m.name || name == m.address }

// at returns the machines of a place that the machine from has named.
func (f *follower) at(place hint.Place, from *machine) []*machine {
	others := slices.DeleteFunc(f.nodes(), func(m *machine) bool { return m == from })
	switch place.Scope {
	case hint.NamedNodes:
		named := f.seen.machines(func(s sight) bool { return slices.ContainsFunc(place.Nodes, s.machine.isCalled) && !s.isOff })
		if len(named) != len(place.Nodes) {
			f.stuckAt = fmt.Sprintf("%q is not the name of a machine that runs", place.Nodes)
			return nil
		}
		return named
	case hint.EachNode:
		return f.nodes()
	case hint.OtherNodes:
		return others
	case hint.AnotherNode:
		slices.SortStableFunc(others, func(a, b *machine) int { return f.writesStoredOn(b) - f.writesStoredOn(a) })
		return others[:min(1, len(others))]
	case hint.NewNode:
		return []*machine{f.newNode}
	default:
		return []*machine{from}
	}
}

// do runs the command of a step, which must succeed, and then does its chore.
func (f *follower) do(m *machine, step hint.Step) {
	if step.Command != "" {
		m.write("/run/node.json", "")
		other := append(slices.DeleteFunc(f.nodes(), func(n *machine) bool { return n == m || !f.seen.takesWrites(n) }), m)[0]
		line := strings.NewReplacer(" URL", " https://"+other.address+":2379", " SOURCE", " "+f.repository+"latest").Replace(step.Command)
		code, stdout, stderr := f.shell(m, line)
		f.trace.event(m, "# %s\n%s%sexit %d", line, stderr, stdout, code)
		switch {
		case code != 0 && strings.Contains(stderr, "[1/"):
			f.fail(harm, "a printed command has failed halfway: %s", line)
		case code != 0:
			f.stuckAt = "refused: " + line
			return
		}
	}
	if step.Chore != "" {
		f.trace.event(m, "CHORE: %s", step.Chore)
		f.doChore(m, step.Chore)
	}
}

func (f *follower) doChore(m *machine, chore hint.Chore) {
	switch chore {
	case distro.OpenPort:
		must(f.t, exec.Command("nft", "flush ruleset").Run())
		f.hasClosedPort = false
	case distro.StartMachines:
		for _, off := range f.seen.machines(func(s sight) bool { return s.isOff && !f.isGone[s.machine] }) {
			f.execute(order{on: off, power: powerOn})
		}
	case distro.ProvideMachine:
		f.newNode = f.awaitedMachine()
		if f.isGone[f.newNode] {
			f.newNode.link("add")
		}
		f.isGone[f.newNode] = false
		f.wipe(f.newNode)
	case distro.PasteCommand:
		f.look()
		if err := f.join(m); err != nil {
			f.stuckAt = "refused: kubeadm join: " + err.Error()
		}
	default:
		f.fail(deadEnd, "the chore %s is not on the list", chore)
	}
	f.look()
}
