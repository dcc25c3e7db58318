package encryption

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Action is a kind of step.
type Action string

// The actions, in their usual order.
const (
	StartAPIServer Action = "start-api-server"
	CreateKey      Action = "create-key"
	AnnounceKey    Action = "announce-key"
	ConfirmStored  Action = "confirm-stored"
	StageKey       Action = "stage-key"
	ProtectFile    Action = "protect-file"
	Restart        Action = "restart"
	Wait           Action = "wait"
	EditKubeadm    Action = "edit-kubeadm-config"
	Activate       Action = "activate-key"
	Rewrite        Action = "rewrite"
)

// state is all that a decision depends on.
type state struct {
	local
	cluster
	received, draft ring
	receivedErr     error // why ReceivedFile cannot be used
	// reportsEdited means that the API server of this node has loaded the ring of File with other comments or layout.
	reportsEdited bool
}

// goal is what the operator has agreed to.
type goal struct {
	// creates allows one new key, as long as File has the hash base.
	creates bool
	base    string
	// pinned is the hash of the claim that this run carries out, as soon as that is known.
	pinned string
	// confirmsEarly asks whether the key is stored before that holds anything up, while the operator is at this node.
	confirmsEarly bool
}

// decision is the one step that is safe now.
type decision struct {
	action Action
	target ring // has the key in question; empty if this node does not have that yet
	wait   Waiting
	// obstacle is set for a wait that would hardly end by itself. It refuses a run that has not begun.
	obstacle error
}

// Waiting says what a run waits for.
type Waiting struct {
	Reason string
	Nodes  []string   // the names of the other nodes that hold it up
	Next   hint.Steps // what the operator must do, if anything
	// isBrief means that only the API server of this node is awaited, which needs no help.
	isBrief bool
	// atFirst, if set, is all that the operator is told while a restart can explain the wait.
	atFirst string
}

// decide returns the next step. Its error is a refusal.
func (s state) decide(g goal) (decision, error) {
	target, err := s.target(g)
	switch tidying, isUntidy := s.tidy(); {
	case err != nil:
		return decision{}, err
	case isUntidy:
		return tidying, nil
	case s.lacksClaimedKey() && target.isEmpty():
		return s.awaitFile(), nil
	}
	creates := g.creates && s.own.hash() == g.base && target.hash() == s.own.hash()
	if d, isHeld := s.awaitServers(target, creates); isHeld {
		return d, nil
	}
	step := func(a Action) (decision, error) { return decision{action: a, target: target}, nil }
	switch {
	case creates:
		return decision{action: CreateKey}, s.checkSettled()
	case target.isEmpty():
		return decision{}, refuse("%s has disappeared", File)
	case s.claim.hash != target.staged().hash():
		return step(AnnounceKey)
	case g.confirmsEarly && !s.claim.isStored:
		return step(ConfirmStored)
	case !s.own.covers(target):
		return s.gate(target, target.staged(), StageKey), nil
	case s.isShared:
		return step(ProtectFile)
	}
	return s.decideWithFile(), nil
}

// tidy returns the step toward an API server that reports the hash of its ring, by which the other nodes recognize it. That
// changes no key, so it does not wait for unknown configurations, which may have comments too.
func (s state) tidy() (d decision, isNeeded bool) {
	switch {
	case slices.ContainsFunc(s.servers, func(one server) bool { return one.err != nil }):
		return d, false
	case s.reportsEdited && s.manifest.edited != nil: // without a reload, no later run would know what it has loaded
		return decision{action: Restart, target: s.own}, true
	case s.editedHash != "":
		return decision{action: ProtectFile, target: s.own}, true
	}
	return s.awaitReload(), s.reportsEdited
}

func (s state) awaitReload() decision {
	return decision{action: Wait, target: s.own, wait: Waiting{Reason: "the API server of this node has not loaded the file yet, which takes up to a minute", isBrief: true}}
}

// decideWithFile goes on when File has the key of the claim, and all API servers answer.
func (s state) decideWithFile() decision {
	isLoaded := s.servers[0].hash == s.own.hash()
	needsReload := !isLoaded || !s.own.isActive
	switch {
	case s.manifest.edited != nil && needsReload:
		if s.own.isActive && !isLoaded && s.unproven(s.own, len(s.own.keys)) != nil { // somebody has moved the key to the front too early
			return s.gate(s.own, s.own.staged(), StageKey)
		}
		return s.gate(s.own, s.own, Restart)
	case !isLoaded:
		return s.awaitReload()
	}
	if lacking := s.unproven(s.own, len(s.own.keys)); lacking != nil {
		return s.awaitKey(s.own, lacking)
	}
	behind := s.othersWhere(func(other server) bool { return other.hash != s.own.hash() })
	switch {
	case !s.claim.isStored:
		return decision{action: ConfirmStored, target: s.own}
	case s.editedKubeadm != nil:
		return decision{action: EditKubeadm, target: s.own}
	case !s.own.isActive:
		return s.gate(s.own, s.own.active(), Activate)
	case behind != nil:
		return waitFor(s.own, behind, "the key "+s.own.name()+" does not encrypt yet on %s", hint.Step{
			Where: placeOf(behind), Why: "go on, unless the command still runs there; a reload takes up to a minute", Command: distro.EncryptCommand,
		})
	}
	return decision{action: Rewrite, target: s.own}
}

// gate returns an action that makes the API server of this node load a form of target, if all others can read what it
// then writes, and if the key for that is stored. Otherwise it returns what must come first.
func (s state) gate(target, form ring, action Action) decision {
	loaded, _ := target.recognize(s.servers[0].hash)
	writer := form.writer()
	if writer == 0 || writer == loaded.writer() {
		return decision{action: action, target: target}
	}
	if lacking := s.unproven(target, writer); lacking != nil {
		return s.awaitKey(target, lacking)
	}
	if !s.claim.isStored {
		return decision{action: ConfirmStored, target: target}
	}
	return decision{action: action, target: target}
}

// unproven returns the other API servers that have not proven that they have the key of a ring with a number, from 1.
// A key encrypts only after such proof, while the start of an API server is refused only on evidence: see Compare.
func (s state) unproven(r ring, number int) []server {
	key := ring{keys: r.keys[:number]}.active().keySet()[0]
	lacking, unknown := r.catalog().without(key, s.servers[1:])
	return append(lacking, unknown...)
}

func (s state) othersWhere(matches func(server) bool) (found []server) {
	for _, other := range s.servers[1:] {
		if matches(other) {
			found = append(found, other)
		}
	}
	return found
}

// lacksClaimedKey reports whether the claim names a key that File does not have.
func (s state) lacksClaimedKey() bool {
	if _, isKnown := s.own.recognize(s.claim.hash); isKnown {
		return false
	}
	// If the operator has removed an old key from all files, a finished claim fits none of them.
	return !s.claim.isDone || s.own.isEmpty() || slices.ContainsFunc(s.servers, func(one server) bool { return one.err == nil && one.hash != s.own.hash() })
}

// target returns the ring that this node is to have. It is empty if there is none yet, or if it has yet to be copied here.
func (s state) target(g goal) (ring, error) {
	if !s.lacksClaimedKey() {
		// After a restore, the claim can be older than the files. Then an API server vouches for a received one.
		if s.isLoadedAnywhere(s.received) && s.received.covers(s.own) && !s.own.covers(s.received) {
			return s.received, nil
		}
		return s.own, nil
	}
	if g.pinned != "" && g.pinned != s.claim.hash {
		return ring{}, hint.With(refuse("%s has meanwhile begun to change to the key %s", s.claim.node, s.claim.key), "to take part, run the command again")
	}
	for _, r := range []ring{s.draft, s.received} {
		if _, isClaimed := r.recognize(s.claim.hash); !isClaimed {
			continue
		}
		if !r.covers(s.own) {
			return ring{}, hint.With(refuse("%s has the key %s, which %s lacks, and no key is ever removed", File, s.own.name(), s.claimedFile()),
				"if no API server has ever encrypted with that key, move the file away, and run the command again; otherwise, add all keys to the files of all nodes by hand")
		}
		if r.staged().hash() == s.claim.hash || s.isLoadedAnywhere(r) {
			return r, nil
		}
	}
	return ring{}, nil
}

func (s state) isLoadedAnywhere(r ring) bool {
	return slices.ContainsFunc(s.servers, func(one server) bool { return one.hash == r.staged().hash() || one.hash == r.active().hash() })
}

// awaitFile waits until the operator has copied the key of the claim to this node.
func (s state) awaitFile() decision {
	from := s.claim.node
	d := decision{action: Wait, wait: Waiting{
		Reason: fmt.Sprintf("this node lacks the key %s, which %s has created", s.claim.key, from), Nodes: []string{from},
		Next: hint.Steps{
			{Where: hint.OnNodes(from), Why: "copy its file to this node; if that lacks the key, first repeat the command there", Command: copyCommand(s.servers[0])},
		},
	}}
	if s.isOwnClaim() {
		d.wait = s.awaitOwnFile()
	}
	switch creator := s.othersWhere(func(other server) bool { return other.name == from }); {
	case creator == nil:
		d.wait.Next = d.wait.Next.Or(hint.Step{
			If: hint.Condition("no node has that key any more"), Why: "withdraw it, and start over", Command: kubectl("-n", "kube-system", "delete", "configmap", claimName),
		})
	case creator[0].err != nil: // it is usually restarting with the key
		d.wait.Next = d.wait.Next.Or(forgetSteps(creator)...)
	}
	problem := s.receivedErr
	switch {
	case problem != nil:
	case s.received.isEmpty():
		return d
	case s.own.covers(s.received):
		problem = fmt.Errorf("it is an older file, whose newest key is %s", s.received.name())
	default:
		problem = errors.New("it has other keys than " + s.claimedFile())
	}
	d.wait.Reason = fmt.Sprintf("cannot take the key %s from %s: %v", s.claim.key, ReceivedFile, problem)
	d.obstacle = hint.WithSteps(refuse("%s", d.wait.Reason), d.wait.Next...)
	return d
}

func (s state) isOwnClaim() bool { return s.claim.node == s.servers[0].name }

// claimedFile describes the file that has the key of the claim.
func (s state) claimedFile() string {
	if s.isOwnClaim() {
		return "the file with the announced key"
	}
	return "the file of " + s.claim.node
}

// awaitOwnFile is the wait of the node that has announced a key, and whose file was edited or lost since.
func (s state) awaitOwnFile() Waiting {
	w := Waiting{Reason: "this node lacks the key " + s.claim.key + ", which it has created"}
	if differing := s.othersWhere(func(other server) bool { return other.err == nil && other.hash != "" && other.hash != s.own.hash() }); differing != nil {
		w.Nodes = []string{differing[0].name}
		w.Next = hint.Steps{{Where: placeOf(differing[:1]), Why: "copy its file to this node, if it has that key", Command: copyCommand(s.servers[0])}}
	}
	w.Next = w.Next.Or(hint.Step{Why: "put the file that you have stored outside the cluster at " + ReceivedFile})
	if slices.ContainsFunc(s.own.keys, func(k key) bool { return k.name == s.claim.key }) {
		w.Reason = "the file of this node has changed since it announced the key " + s.claim.key + ": a key was replaced or removed"
		if s.claim.isDone {
			w.Next = hint.Steps{{If: "you are removing an old key", Why: "first finish that, until all API servers have loaded the same file"}}.Or(w.Next...)
		}
	}
	return w
}

// awaitServers holds up all changes while an API server cannot be asked, or has a configuration that target does not explain.
func (s state) awaitServers(target ring, creates bool) (d decision, isHeld bool) {
	var silent, foreign []server
	for _, one := range s.servers {
		if _, isKnown := target.recognize(one.hash); one.err != nil {
			silent = append(silent, one)
		} else if !isKnown {
			foreign = append(foreign, one)
		}
	}
	switch {
	case foreign != nil:
		next := hint.Steps{{Why: "unless it is only reloading, add the keys that it has loaded to " + File + " by hand, without dropping a key"}}
		if i := slices.IndexFunc(foreign, func(one server) bool { return one.address != s.servers[0].address }); i >= 0 {
			next = hint.Steps{
				{Where: hint.OnNodes(foreign[i].name), Why: "if its file has all keys of this node and a newer one, copy it here, and run the command again", Command: copyCommand(s.servers[0])},
				{Or: true, If: "its file differs only in comments or layout", Where: hint.OnNodes(foreign[i].name), Why: "remove those differences, and then go on here", Command: distro.EncryptCommand},
				{Or: true, If: "the files differ in another way", Why: "make them equal by hand, without dropping a key"},
			}
		}
		d = waitFor(target, foreign, "the API server of %s has loaded an encryption configuration that this node does not have", next...)
		if s.receivedErr != nil {
			d.wait.Reason += fmt.Sprintf("; cannot use %s: %v", ReceivedFile, s.receivedErr)
		}
	case silent != nil:
		next := hint.Steps{{Where: placeOf(silent), Why: "unless it is only restarting, bring it back", Command: "etcdkit health"}}
		d = waitFor(target, silent, "cannot ask the API server of %s", next.Or(forgetSteps(silent)...)...)
		d.wait.atFirst = d.wait.Reason + ", which may be restarting"
		d.wait.Reason += ": " + shortCause(silent[0].err)
		if !creates { // another run may be restarting it
			return d, true
		}
	default:
		return d, false
	}
	d.obstacle = hint.WithSteps(refuse("%s", d.wait.Reason), d.wait.Next...)
	return d, true
}

// forgetSteps remove machines that are gone from the lists of the API servers.
func forgetSteps(gone []server) (steps hint.Steps) {
	if named := slices.DeleteFunc(slices.Clone(gone), func(s server) bool { return s.name == s.host() }); len(named) > 0 {
		steps = hint.Steps{{Where: hint.On(hint.ThisNode), Why: "delete its Node", Command: kubectl(append([]string{"delete", "node"}, placeOf(named).Nodes...)...)}}
	}
	steps = append(steps, hint.Step{Where: hint.On(hint.ThisNode), Why: "remove its member, if this still lists it", Command: "etcdkit health"})
	steps[0].If = distro.MachineIsGone
	return steps
}

// shortCause drops the addresses of a connection, which differ at each attempt.
func shortCause(err error) string {
	text := err.Error()
	if strings.HasPrefix(text, "read tcp") || strings.HasPrefix(text, "write tcp") || strings.HasPrefix(text, "dial tcp") {
		return text[strings.LastIndex(text, ": ")+2:]
	}
	return text
}

// checkSettled refuses a further key while the API servers differ.
func (s state) checkSettled() error {
	if slices.ContainsFunc(s.servers, func(one server) bool { return one.hash != s.own.hash() }) {
		return hint.With(refuse("not all API servers encrypt with the key %s yet", s.own.name()), "first finish that, on each control-plane node:\n%s", hint.Indent+distro.EncryptCommand)
	}
	return nil
}

// awaitKey waits until the operator has brought the key to some nodes.
func (s state) awaitKey(target ring, lacking []server) decision {
	var steps hint.Steps
	if !s.claim.isStored {
		steps = append(steps, storeStep(target))
	}
	for _, other := range lacking {
		steps = append(steps, hint.Step{Why: "copy the file to " + other.name + ", unless you already have", Command: copyCommand(other)})
	}
	run := hint.Step{Where: placeOf(lacking), Why: "run this; a script adds --yes, and --key-stored " + target.name() + " once the key is stored", Command: distro.EncryptCommand}
	return waitFor(target, lacking, "the key "+target.name()+" is not loaded yet on %s", append(steps, run)...)
}

func storeStep(r ring) hint.Step {
	return hint.Step{
		Why:     "store the key outside the cluster: in your password manager, or on a HOST that does not have the backups. Without it, no backup can restore the Secrets",
		Command: "scp -p " + File + " HOST:encryption-" + r.name() + "-$(date +%s).yaml", // it replaces no earlier copy
	}
}

func copyCommand(to server) string {
	return "ssh " + hint.ShellLine(to.host()) + " 'umask 077; mkdir -p " + directory + "; cat > " + ReceivedFile + "' < " + File
}

// waitFor returns a wait whose reason has the names of some servers in place of %s.
func waitFor(target ring, servers []server, reason string, next ...hint.Step) decision {
	names := placeOf(servers).Nodes
	return decision{action: Wait, target: target, wait: Waiting{Reason: strings.Replace(reason, "%s", strings.Join(names, ", "), 1), Nodes: names, Next: next}}
}

func placeOf(servers []server) hint.Place {
	var names []string
	for _, s := range servers {
		names = append(names, s.name)
	}
	return hint.OnNodes(names...)
}
