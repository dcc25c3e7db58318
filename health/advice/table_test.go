package advice

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/factstest"
	"github.com/etcdkit/etcdkit/test/support/golden"
)

// Each file has a comment and a line for each node. Below it is the complete advice on some of the nodes.
func TestTheAdviceForEachCommonState(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no states: %v", err)
	}
	for _, file := range files {
		raw, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		got, _, _ := strings.Cut(string(raw), "\n---- ")
		w := parseWorld(t, got)
		for _, heading := range regexp.MustCompile(`(?m)^---- on cp(\d)$`).FindAllStringSubmatch(string(raw), -1) {
			got += "\n" + heading[0] + "\n" + adviceOn(w, int(heading[1][0]-'1'))
		}
		if golden.Update() {
			if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		} else if got != string(raw) {
			t.Errorf("%s: got\n%s\nwant\n%s", file, got, raw)
		}
	}
}

func adviceOn(w world, here int) (text string) {
	p := w.overviewOn(here)
	for _, advice := range Advise(p) {
		text += fmt.Sprintf("[%s]\n%s\n", advice.Row, advice.Alternatives)
	}
	if text == "" {
		return fmt.Sprintf("[no row: the diagnosis of the node has the steps]\n%s\n", p.Own.Restart)
	}
	return text
}

var (
	stateNames = map[string]peerports.State{"runs": peerports.Runs, "stopped": peerports.Stopped, "hangs": peerports.Hangs, "off": peerports.Off}
	dataKinds  = []dataKind{oldData, noData, removedData, startedEmpty, forcedData, defaultRestore, flaggedRestore, ownRestore, copyOfFirstNode}
)

// parseWorld reads lines such as "cp2: stopped, no data".
func parseWorld(t *testing.T, text string) (w world) {
	t.Helper()
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch _, facts, isNode := strings.Cut(line, ": "); {
		case line == "", line[0] == '#':
		case line == string(addedLearner), line == string(addedVoter):
			w.extra = extraMember(line)
		case slices.Contains([]host{distribution, unmanaged, packaged}, host(line)):
			w.host = host(line)
		case line == "the peer ports are closed":
			w.hasClosedPorts = true
		case line == "the cluster has never had quorum":
			w.isFirstStart = true
		case line == "a backup is newer":
			w.hasNewerBackup = true
		case isNode:
			w.nodes = append(w.nodes, parseNode(t, facts))
		default:
			t.Fatalf("unknown line %q", line)
		}
	}
	return w
}

func parseNode(t *testing.T, facts string) node {
	t.Helper()
	n := node{data: oldData}
	for fact := range strings.SplitSeq(facts, ", ") {
		switch state, isState := stateNames[fact]; {
		case isState:
			n.state = state
		case slices.Contains(dataKinds, dataKind(fact)):
			n.data = dataKind(fact)
		case fact == "its kubelet is stopped":
			n.isUnprepared = true
		case fact == "clients have written to it":
			n.hasWrites = true
		default:
			t.Fatalf("unknown fact %q", fact)
		}
	}
	return n
}

// eachWorld calls check with all states of three nodes.
func eachWorld(check func(world)) {
	var nodes []node
	for _, data := range dataKinds {
		nodes = append(nodes, node{state: peerports.Stopped, data: data})
		if data != noData && data != removedData {
			nodes = append(nodes, node{state: peerports.Runs, data: data})
		}
	}
	nodes = append(nodes, node{state: peerports.Off, data: oldData}, node{state: peerports.Hangs, data: oldData}, node{state: peerports.Stopped, data: oldData, isUnprepared: true})
	check(world{nodes: slices.Repeat([]node{{state: peerports.Runs, data: defaultRestore}}, 3), host: packaged})
	for _, state := range []peerports.State{peerports.Off, peerports.Stopped} {
		check(world{nodes: []node{{state: peerports.Runs, data: oldData}, {state: state, data: oldData}, {state: peerports.Off, data: oldData}}, isFirstStart: true})
	}
	for _, first := range nodes {
		for _, second := range nodes {
			for _, third := range nodes {
				all := []node{first, second, third}
				if first.data == copyOfFirstNode || !slices.ContainsFunc(all, func(n node) bool { return n.data != removedData }) {
					continue
				}
				check(world{nodes: all})
				check(world{nodes: all, extra: addedLearner, hasNewerBackup: true})
				check(world{nodes: all, extra: addedVoter})
				if first.state == peerports.Runs && second.state == peerports.Runs {
					check(world{nodes: all, hasClosedPorts: true})
				}
				check(world{nodes: all, host: distribution})
				check(world{nodes: all, host: unmanaged})
			}
		}
	}
}

// Every overview gets advice that follows the rules, and that the guards accept.
func TestModelOfAllStatesOfThreeNodes(t *testing.T) {
	t.Parallel()
	reached, failures := map[string]bool{}, map[string]bool{}
	eachWorld(func(w world) {
		for here, n := range w.nodes {
			if n.state == peerports.Off || n.state == peerports.Hangs {
				continue
			}
			p := w.overviewOn(here)
			for _, advice := range Advise(p) {
				reached[advice.Row] = true
				if broken := brokenRule(w, here, advice.Alternatives); broken != "" && !failures[advice.Row+broken] {
					failures[advice.Row+broken] = true
					t.Errorf("%s, in the row %q on %s:\n%s\n%s", broken, advice.Row, p.Node.MemberName, w, advice.Alternatives)
				}
			}
		}
	})
	for _, r := range table() {
		if !reached[r.name] {
			t.Errorf("no overview reaches the row %q", r.name)
		}
	}
}

func brokenRule(w world, here int, alternatives hint.Alternatives) string {
	hasOwnCondition := func(s hint.Step) bool { return s.If != "" || s.Or }
	switch {
	case len(alternatives.Usual.Steps) == 0:
		return "there is no step"
	case strings.Contains(alternatives.Usual.Steps.String(), "member remove"):
		return "the first way gives up a member"
	case (w.host == distribution || w.host == unmanaged) && regexp.MustCompile(`etcdkit node (stop|rejoin|restore)`).MatchString(alternatives.String()):
		return "a node command is printed where it does not work"
	case w.host == distribution && regexp.MustCompile(`member (add|replace)`).MatchString(alternatives.String()):
		return "it adds a member that the distribution cannot start"
	case slices.ContainsFunc(slices.Concat(alternatives.Usual.Steps, alternatives.Other.Steps), hasOwnCondition):
		return "a step has a condition of its own"
	case len(alternatives.Other.Steps) > 0 && (alternatives.Other.If == "" || alternatives.Usual.If == ""):
		return "a program cannot choose between the ways"
	}
	for _, way := range []hint.Alternative{alternatives.Usual, alternatives.Other} {
		if broken := follow(w, here, way); broken != "" {
			return broken
		}
	}
	return ""
}

// follow takes the steps of a way until the first one that gives a node other data. It asks the guard of each command on the
// node where that runs, and returns what is wrong, or "".
func follow(w world, here int, way hint.Alternative) string {
	w.nodes = slices.Clone(w.nodes)
	empty := w.with(startedEmpty)
	for _, p := range empty {
		isCalledRight := way.If == distro.HasRightData("the cluster of "+p.Name) && len(withData(w.overviewOn(here).sides())) > 0
		if isCalledRight || (way.If == distro.StartedWithData(p.Name)) {
			return "it takes an empty member for the right data"
		}
	}
	isAnnounced := regexp.MustCompile(`writes .* are lost`).MatchString(way.Steps.String())
	mayHaveQuorum := peerports.IsMajority(len(w.scanFrom(here).In(peerports.Hangs, peerports.Off)), len(slices.DeleteFunc(w.oldMembers(), func(m peerports.Peer) bool { return m.Learner })))
	for _, step := range way.Steps {
		for i := range w.nodes {
			isThere := slices.Contains(step.Where.Nodes, factstest.PeerOf(i).Name) || slices.Contains(step.Where.Nodes, factstest.PeerOf(i).Host())
			if !isThere && (i != here || step.Where.Scope == hint.NamedNodes) {
				continue
			}
			switch command := step.Command; {
			case command == "etcdkit node stop" && w.nodes[i].state == peerports.Hangs && mayHaveQuorum:
				return "it stops a member that may work, and only be cut off from this node"
			case command == "etcdkit node stop":
				w.nodes[i].state = peerports.Stopped
			case command == "etcdkit node start", strings.HasPrefix(command, distro.RestartCommand):
				if h := w.scanFrom(i).Holding(factstest.KubeadmNode(factstest.PeerOf(i)), w.dataOf(i)); !h.IsOwn() && !strings.Contains(string(way.If), "deleted or changed") {
					return "the start is refused"
				}
				w.nodes[i].state = peerports.Runs
			case strings.HasPrefix(command, distro.RejoinCommand) && step.Where.Scope != "" && way.If != distro.ClusterRunsElsewhere:
				return brokenRuleOfRejoin(w, i, command, isAnnounced)
			case strings.HasPrefix(command, "etcdkit node restore"):
				return brokenRuleOfRestore(w, i, way, step, isAnnounced)
			case strings.Contains(command, "member remove") && !w.overviewOn(i).HasQuorum:
				return "etcd removes no member without quorum"
			}
		}
	}
	return ""
}

func brokenRuleOfRejoin(w world, joining int, command string, isAnnounced bool) string {
	others := w.scanFrom(joining).Elsewhere()
	if _, _, areTwo := others.TwoClusters(); areTwo || len(others.Sides()) != 1 {
		return "the rejoin does not find one cluster"
	}
	kept, data := others.Sides()[0], w.dataOf(joining)
	if !kept.Admits(peerports.Scan{{Peer: factstest.PeerOf(joining)}}) {
		return "the cluster does not admit the node"
	}
	isEmpty := w.nodes[joining].data == startedEmpty
	joinsEmpty := kept.Nodes[0].IsAmong(w.with(startedEmpty))
	switch hasData := data.Cluster != 0 && !isEmpty; {
	case hasData && joinsEmpty:
		return "it gives up data for the sake of an empty member"
	case isEmpty && !strings.HasSuffix(command, " --force"):
		return "the rejoin refuses a cluster that lacks the keys of its node"
	case hasData && data.Cluster != kept.Cluster() && !isAnnounced:
		return "the loss is not announced"
	}
	return ""
}

func brokenRuleOfRestore(w world, target int, way hint.Alternative, restore hint.Step, isAnnounced bool) string {
	_, lost, _ := strings.Cut(restore.Command, "--lost ")
	running, unreachable, _ := w.scanFrom(target).Elsewhere().AgainstNewCluster(strings.Split(lost, ","))
	switch {
	case running != nil, unreachable != nil:
		return "the restore is refused"
	case (w.nodes[target].data == startedEmpty || w.isFirstStart) && !w.hasNewerBackup:
		return "it restores from an empty member"
	case lost != "" && way.If != distro.MachinesAreOff:
		return "nothing asks whether the lost machines are really off"
	case !isAnnounced:
		return "the loss is not announced"
	case way.If == "":
		return "the restore has no condition"
	case w.hasNewerBackup != strings.Contains(restore.Command, "@main"):
		return "the newest data is not restored"
	}
	return ""
}
