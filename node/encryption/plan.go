package encryption

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

// Host does what needs etcd or the kubelet.
type Host interface {
	// Members returns the members of etcd if they run on the control-plane nodes, and otherwise nil.
	Members(ctx context.Context) ([]Member, error)
	// Outdated scans etcd for the Secrets that lack the first key of a configuration. It returns the name of the key that
	// each one has instead, or "".
	Outdated(ctx context.Context, config *kube.EncryptionConfig) (map[Secret]string, error)
	// Locked calls change under the maintenance lock and the lock of the machine.
	Locked(ctx context.Context, change func(context.Context) error) error
	// CanRestart makes the checks of Restart, and changes nothing.
	CanRestart(ctx context.Context) error
	// SharesKeys refuses if Compare finds a mismatch.
	SharesKeys(ctx context.Context) error
	// Restart takes both locks, calls check, stops the API server, calls edit, and waits until the server works again.
	Restart(ctx context.Context, check, edit func(context.Context) error) error
}

// Options say what a run does, and how it talks to the operator.
type Options struct {
	Rotate bool
	// KeyStored is the name of the key that a script has stored outside the cluster, or "".
	KeyStored string
	// NoWait ends the run where it would wait for another node or for the operator.
	NoWait   bool
	Timeout  time.Duration // of one request
	Deadline time.Duration // of one wait
	Interval time.Duration // between two looks while it waits
	Patience time.Duration // how long a rewrite goes on without a successful request

	// CheckQuota, if set, returns an error if the rewrite of the Secrets with a key does not fit the quota of etcd.
	CheckQuota func(ctx context.Context, key string) error
	// AskStored asks whether a key is stored outside the cluster, for which there is a step. Without an operator, it returns false.
	AskStored func(key string, how hint.Step) (bool, error)
	// Starting is called before each step, and Waiting whenever the reason of a wait changes.
	Starting func(Step)
	Waiting  func(Waiting)
	Warn     func(text string)
	// Rewriting is called before each round of a rewrite, and after each of its requests.
	Rewriting func(Progress)
}

// Step is one thing that a run does.
type Step struct {
	Action Action `json:"action"`
	Text   string `json:"text"`
}

// Plan is a run that has passed its checks.
type Plan struct {
	Node  string // "" if its API server does not answer
	Key   string // the name of the key; "" if it has yet to be created, or is not known yet
	Steps []Step // those that are expected; the run decides on each one when its time has come
	Notes []string

	Options
	root machine.Root
	node distro.Node
	host Host
	api  api
	goal goal
	// tidyHashes has the hash of the ring for each edited text that File has had. An API server may still report that text.
	tidyHashes map[string]string
}

// NewPlan checks the node and its cluster, and changes nothing. The caller closes the plan.
func NewPlan(ctx context.Context, root machine.Root, n distro.Node, host Host, opts Options) (*Plan, error) {
	l, err := readLocal(root, n)
	if err != nil {
		return nil, err
	}
	p := &Plan{Options: opts, root: root, node: n, host: host, tidyHashes: map[string]string{}}
	p.api, err = connect(root, l.manifest, opts.Timeout)
	if err != nil {
		return nil, err
	}
	s, err := p.look(ctx)
	switch {
	case err == nil && !s.isStopped:
		err = p.planFrom(ctx, s)
	case !errors.Is(err, maintain.ErrRefused):
		err = p.planWithoutAPIServer(ctx, l, err)
	}
	if ctx.Err() != nil { // a request that was cut off is no evidence
		err = context.Cause(ctx)
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	if l.editedHash != "" {
		p.Notes = append(p.Notes, "the comments and the layout of "+File+" will be lost, because the nodes recognize each other's keys by the hash of that file")
	}
	return p, nil
}

// Close closes the connections.
func (p *Plan) Close() { p.api.Close() }

// look returns the present state. It reads the files first, so a change by another run on this node only makes it wait.
func (p *Plan) look(ctx context.Context) (s state, err error) {
	s.local, err = readLocal(p.root, p.node)
	if err != nil || s.isStopped {
		return s, err
	}
	s.received, s.receivedErr = readRing(p.root, ReceivedFile)
	s.draft, _ = readRing(p.root, draftFile) // it is written whole
	members, err := p.host.Members(ctx)
	if err != nil {
		return s, fmt.Errorf("list the members of etcd: %w", err)
	}
	s.cluster, err = p.api.look(ctx, members)
	if s.editedHash != "" {
		p.tidyHashes[s.editedHash] = s.own.hash()
	}
	for i, one := range s.servers {
		if hash, isEdited := p.tidyHashes[one.hash]; isEdited {
			s.servers[i].hash = hash
			s.reportsEdited = s.reportsEdited || (i == 0 && hash == s.own.hash())
		}
	}
	return s, err
}

// planWithoutAPIServer goes on only if an earlier run may have been interrupted in its restart. cause can be nil.
func (p *Plan) planWithoutAPIServer(ctx context.Context, l local, cause error) error {
	status := apiserver.StatusOf(cause)
	switch {
	case status == http.StatusUnauthorized:
		return hint.With(refuse("the API server rejects %s: %v", apiserver.AdminFile, cause), "check whether it has expired:%s", hint.Command("kubeadm", "certs", "check-expiration"))
	case l.own.isEmpty() && l.isStopped:
		return hint.With(refuse("the API server of this node is stopped"), "start it:%s", hint.Command("etcdkit", "node", "start"))
	case !l.isStopped && (l.own.isEmpty() || l.manifest.edited != nil):
		return hint.With(refuse("cannot ask the API server of this node: %v", cause), "find the cause:%s", hint.Command("etcdkit", "health"))
	case p.Rotate && l.own.isActive:
		return hint.With(refuse("the API server of this node does not answer"), "start it, or find the cause:%s", hint.Command("etcdkit", "node", "start"))
	}
	p.Key, p.goal.confirmsEarly = l.own.name(), true
	p.Steps = []Step{{Wait, "wait until the API server of this node answers"}}
	if l.isStopped {
		p.Steps = []Step{describe(StartAPIServer, "")}
		if err := p.host.CanRestart(ctx); err != nil {
			return err
		}
	}
	if l.isStopped && l.manifest.edited == nil { // otherwise the run goes on to give it the file
		if err := p.host.SharesKeys(ctx); err != nil {
			return err
		}
	}
	p.Steps = append(p.Steps, p.laterSteps(state{local: l}, l.own)...)
	p.Notes = append(p.Notes, "the cluster was not checked yet, because the API server of this node does not answer")
	return p.checkKeyStored(p.Key)
}

func (p *Plan) planFrom(ctx context.Context, s state) error {
	isUnfinished := s.lacksClaimedKey() || (!s.own.isEmpty() && !s.own.isActive) || (s.claim.hash == s.own.staged().hash() && s.claim.hash != "" && !s.claim.isDone)
	p.goal = goal{creates: !isUnfinished && (p.Rotate || s.own.isEmpty()), base: s.own.hash()}
	p.goal.confirmsEarly = !p.goal.creates
	tidying, isUntidy := s.tidy()
	if isUntidy { // the rest of the plan begins after that
		p.Steps = []Step{describe(ProtectFile, "")}
		s.editedHash, s.isShared, s.reportsEdited = "", false, false
	}
	restartsFirst := tidying.action == Restart
	if restartsFirst {
		p.Steps, s.manifest.edited = append(p.Steps, describe(Restart, "")), nil
	}
	d, err := s.decide(p.goal)
	// Nodes with different comments are obstacles to each other, until each one has tidied its file.
	if err != nil || (d.obstacle != nil && (!isUntidy || p.goal.creates)) {
		return errors.Join(err, d.obstacle)
	}
	p.Node, p.Key = s.servers[0].name, d.target.name()
	switch {
	case d.action == CreateKey:
		if err := p.checkCreation(ctx, s); err != nil {
			return err
		}
		p.Steps = append(p.Steps, describe(CreateKey, ""))
	case d.target.isEmpty():
		p.Key = s.claim.key
		p.Steps = append(p.Steps, Step{Wait, "wait until " + s.claimedFile() + " is at " + ReceivedFile})
	}
	if p.Rotate && d.action != CreateKey {
		p.Notes = append(p.Notes, "the change to the key "+p.Key+" is not finished, so this run continues it, and creates no key")
	}
	if d.action != CreateKey && !s.own.covers(d.target) && isShared(p.root, ReceivedFile) {
		p.Warn(ReceivedFile + " is not private; the command keeps the key with the mode 0600, and deletes this copy")
	}
	p.Steps = append(p.Steps, p.laterSteps(s, d.target)...)
	if err := p.checkKeyStored(p.Key); err != nil || (!restartsFirst && !s.mayRestart(d.target)) {
		return err
	}
	return p.host.CanRestart(ctx)
}

// checkCreation looks for signs of a key that exists elsewhere.
func (p *Plan) checkCreation(ctx context.Context, s state) error {
	if s.receivedErr != nil || !s.own.covers(s.received) {
		return hint.With(refuse("%s exists, but no node of this cluster has announced its key", ReceivedFile),
			"if it comes from a node of this cluster, run the command there first; otherwise move it away")
	}
	if err := p.api.checkListing(ctx); err != nil {
		return hint.With(refuse("the API server cannot list the Secrets: %v", err), "they may need a key that it lacks; find out with:%s", hint.Command("etcdkit", "secrets", "scan"))
	}
	return nil
}

func (p *Plan) checkKeyStored(key string) error {
	switch {
	case p.KeyStored == "" || p.KeyStored == key:
		return nil
	case key == "":
		return hint.With(refuse("--key-stored names a key, but there is none yet"), "run the command without that flag, and store the key that it creates")
	}
	// It does not quote the value, which may be the key itself.
	return hint.With(refuse("--key-stored does not name the newest key, %s", key), "store the file with that key outside the cluster, and then give its name")
}

// mayRestart reports whether the API server needs a restart on the way to target, which is empty if it is not known yet.
func (s state) mayRestart(target ring) bool {
	return s.manifest.edited != nil && (target.isEmpty() || len(s.servers) == 0 || s.servers[0].hash != target.active().hash())
}

// laterSteps returns the steps that are left once the key exists. target is empty if this node does not have that yet.
func (p *Plan) laterSteps(s state, target ring) (steps []Step) {
	isStaged := !target.isEmpty() && s.own.covers(target)
	isActive := isStaged && s.own.isActive
	add := func(isNeeded bool, step Step) {
		if isNeeded {
			steps = append(steps, step)
		}
	}
	add(!isStaged, describe(StageKey, p.Key))
	add(isStaged && (s.isShared || s.editedHash != ""), describe(ProtectFile, p.Key))
	add(s.mayRestart(target), describe(Restart, p.Key))
	add(!isActive, Step{Wait, "wait until every API server has the key"})
	add(!s.claim.isStored || s.claim.key != p.Key, describe(ConfirmStored, p.Key))
	add(s.editedKubeadm != nil, describe(EditKubeadm, p.Key))
	add(!isActive, describe(Activate, p.Key))
	return append(steps, Step{Wait, "wait until every API server encrypts with it"}, describe(Rewrite, p.Key))
}

// describe returns the step of an action. The name of the key is "" if it does not exist yet.
func describe(action Action, name string) Step {
	key := "the key " + name
	if name == "" {
		key = "the key"
	}
	return Step{action, map[Action]string{
		StartAPIServer: "start the API server",
		CreateKey:      "create a key",
		AnnounceKey:    "announce the name of " + key + " to the other nodes",
		ConfirmStored:  "have you confirm that " + key + " is stored outside the cluster",
		StageKey:       "put " + key + " into " + File + ", only to decrypt",
		ProtectFile:    "write " + File + " again, without comments, and with the mode 0600",
		Restart:        "add the file to the manifest of the API server, and restart that",
		EditKubeadm:    "add the file to the ConfigMap kubeadm-config, so that upgrades keep it",
		Activate:       "encrypt with " + key + " on this node",
		Rewrite:        "rewrite all Secrets that lack " + key,
	}[action]}
}
