package encryption

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

// restartTime is longer than the usual restart of an API server.
const restartTime = time.Minute

// errOutdated means that the state has changed between a decision and its step.
var errOutdated = errors.New("the cluster has changed meanwhile")

// Outcome is what a run has done.
type Outcome struct {
	Key        string
	IsRotation bool   // the file has older keys
	Steps      []Step // that this run has taken
	Secrets    int    // how many it has rewritten
	// NotRewritten are the Secrets that the last scan has found without the key.
	NotRewritten []NotRewritten
	// Left is what remains if Options.NoWait has ended the run, and otherwise nil.
	Left *Waiting
}

// run is a Plan in progress.
type run struct {
	*Plan
	outcome     Outcome
	isRewritten bool
	isDone      bool

	waitsSince time.Time // zero unless it waits
	reason     string    // the last one
	topic      string    // what the operator was last told of
	topicSince time.Time // zero once the operator knows all about it
}

// Run takes one safe step after the other, until all API servers encrypt with the key, and the Secrets are rewritten.
func (p *Plan) Run(ctx context.Context) (Outcome, error) {
	r := &run{Plan: p, outcome: Outcome{Key: p.Key}}
	for !r.isDone && r.outcome.Left == nil {
		wait, err := r.advance(ctx)
		if wait != nil {
			err = r.pause(ctx, *wait)
		}
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			return r.outcome, r.adviseResuming(err)
		}
	}
	return r.outcome, nil
}

func (r *run) adviseResuming(err error) error {
	if isNoSpace(err) {
		err = hint.Replace(fmt.Errorf("etcd has raised alarm NOSPACE, and refuses all writes: %w", err),
			"free space and disarm the alarm:%s", hint.Command("etcdkit", "alarm", "recover", "--dry-run"))
	}
	if l, _ := readLocal(r.root, r.node); l.isStopped { // the error has been seen, or does not matter here
		return hint.Keep(err, "the API server of this node is stopped; this starts it, and continues:\n%s", hint.Indent+distro.EncryptCommand)
	}
	if errors.Is(err, maintain.ErrRefused) {
		return err
	}
	return hint.Keep(err, "it is safe to continue at any time, on this node:\n%s", hint.Indent+distro.EncryptCommand)
}

// advance takes one step, or returns what it must wait for.
func (r *run) advance(ctx context.Context) (*Waiting, error) {
	s, err := r.look(ctx)
	switch {
	case errors.Is(err, maintain.ErrRefused):
		return nil, err
	case err != nil:
		next := hint.Step{Why: "unless it is only restarting, find the cause", Command: "etcdkit health"}
		const reason = "cannot ask the cluster through this node"
		return &Waiting{Reason: reason + ": " + err.Error(), Next: hint.Steps{next}, isBrief: true, atFirst: reason + ", which may be restarting"}, nil
	case s.isStopped:
		return r.start(ctx)
	}
	d, err := s.decide(r.goal)
	if err != nil {
		return nil, err
	}
	if !d.target.isEmpty() && d.target.staged().hash() == s.claim.hash && (!r.goal.creates || d.target.hash() != r.goal.base) {
		r.goal.pinned, r.outcome.Key, r.outcome.IsRotation = s.claim.hash, d.target.name(), len(d.target.keys) > 1
	}
	if d.action == Wait {
		r.isRewritten = false // a server that is behind may have written meanwhile
		return &d.wait, nil
	}
	wait, err := r.take(ctx, s, d)
	if errors.Is(err, errOutdated) || apiserver.StatusOf(err) == http.StatusConflict {
		return &Waiting{isBrief: true}, nil
	}
	if wait == nil {
		r.waitsSince, r.topic = time.Time{}, ""
	}
	return wait, err
}

func (r *run) pause(ctx context.Context, w Waiting) error {
	if r.NoWait && !w.isBrief {
		r.outcome.Left = &w
		return nil
	}
	if r.waitsSince.IsZero() {
		r.waitsSince = time.Now()
	}
	if w.Reason != "" {
		r.tell(w)
	}
	if time.Since(r.waitsSince) > r.Deadline {
		err := fmt.Errorf("not done within %s: %s", output.Duration(r.Deadline), r.reason)
		if w.Next != nil {
			return hint.WithSteps(err, w.Next...)
		}
		return hint.With(err, "read the messages of the API server in /var/log/pods")
	}
	return sleep.For(ctx, r.Interval)
}

// tell reports each wait once. The causes for which a server does not answer change several times during its restart.
func (r *run) tell(w Waiting) {
	topic := cmp.Or(w.atFirst, w.Reason)
	switch isNew := topic != r.topic; {
	case isNew && w.atFirst != "":
		r.topicSince = time.Now()
		r.Waiting(Waiting{Reason: w.atFirst, Nodes: w.Nodes})
	case isNew || (!r.topicSince.IsZero() && time.Since(r.topicSince) > restartTime):
		r.topicSince = time.Time{}
		r.Waiting(w)
	}
	r.topic, r.reason = topic, w.Reason
}

func (r *run) begin(action Action, key string) {
	step := describe(action, key)
	r.outcome.Steps = append(r.outcome.Steps, step)
	r.Starting(step)
}

// start finishes a restart that was interrupted, with the manifest as it is.
func (r *run) start(ctx context.Context) (*Waiting, error) {
	err := r.host.Restart(ctx, func(context.Context) error {
		l, err := readLocal(r.root, r.node)
		if err != nil || !l.isStopped { // another run on this node has been restarting it
			return errors.Join(err, errOutdated)
		}
		r.begin(StartAPIServer, "")
		return nil
	}, func(context.Context) error { return nil })
	if errors.Is(err, errOutdated) {
		return &Waiting{isBrief: true}, nil
	}
	return nil, err
}

func (r *run) take(ctx context.Context, s state, d decision) (*Waiting, error) {
	// again decides anew under the locks, because they may have taken minutes to get.
	again := func(ctx context.Context) (err error) {
		s, err = r.look(ctx)
		if err != nil || s.isStopped {
			return errOutdated
		}
		now, err := s.decide(r.goal)
		if err != nil || now.action != d.action || now.target.hash() != d.target.hash() {
			return errOutdated
		}
		r.begin(d.action, d.target.name())
		return nil
	}
	switch d.action {
	case ConfirmStored:
		return r.confirm(ctx, s, d.target)
	case Rewrite:
		if r.isRewritten {
			return nil, r.finish(ctx, s)
		}
	case Restart:
		return nil, r.host.Restart(ctx, again, r.editManifest)
	}
	return nil, r.host.Locked(ctx, func(ctx context.Context) error {
		if err := again(ctx); err != nil {
			return err
		}
		if err := r.edit(ctx, s, d); err != nil {
			return fmt.Errorf("%s: %w", describe(d.action, d.target.name()).Text, err)
		}
		return nil
	})
}

func (r *run) edit(ctx context.Context, s state, d decision) error {
	switch d.action {
	case CreateKey:
		return r.create(ctx, s)
	case AnnounceKey:
		return r.announce(ctx, s, d.target)
	case EditKubeadm:
		return r.api.writeKubeadm(ctx, s.cluster)
	case Rewrite:
		return r.rewrite(ctx, s.own)
	case StageKey:
		return r.install(d.target.staged())
	case Activate:
		return r.install(d.target.active())
	}
	return writeRing(r.root, File, s.own) // the draft may still have the key of the claim
}

// create writes the key before it claims it, so that no claim names a key that does not exist. A draft that has lost the
// claim to another node has never been loaded or shown.
func (r *run) create(ctx context.Context, s state) error {
	draft := s.own.with(newKey())
	earlier, _ := readRing(r.root, workingCopy) // only the form that the steps write counts
	switch {
	case len(s.draft.keys) == len(draft.keys) && s.draft.covers(s.own): // the claim of a killed run may still arrive
		draft = s.draft
	case s.own.isEmpty() && len(earlier.keys) == 1: // the operator may have stored it already
		draft = earlier.staged()
	}
	if err := writeRing(r.root, draftFile, draft); err != nil {
		return err
	}
	return r.announce(ctx, s, draft)
}

func (r *run) announce(ctx context.Context, s state, target ring) error {
	c := claim{key: target.name(), node: s.servers[0].name, hash: target.staged().hash(), version: s.claim.version}
	// The removal of an old key changes the hash, but begins no change of the key. A name proves nothing about a hand-made key.
	if s.claim.isDone && s.claim.key == c.key && !slices.ContainsFunc(target.keys, key.isHandMade) {
		c.isStored, c.isDone = s.claim.isStored, true
	}
	return r.api.writeClaim(ctx, c)
}

// install writes File, and then deletes the copies that it makes needless.
func (r *run) install(form ring) error {
	if err := writeRing(r.root, File, form); err != nil {
		return err
	}
	if err := removeFile(r.root.Path(draftFile)); err != nil {
		return err
	}
	return r.removeCopies(form, ReceivedFile)
}

// removeCopies deletes those files whose keys are all in a ring.
func (r *run) removeCopies(kept ring, files ...string) error {
	for _, file := range files {
		if found, err := readRing(r.root, file); err != nil || !kept.covers(found) {
			continue
		}
		if err := removeFile(r.root.Path(file)); err != nil {
			return err
		}
	}
	return nil
}

func removeFile(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// editManifest changes the manifest while it is where the kubelet does not see it. It also tidies File.
func (r *run) editManifest(context.Context) error {
	l, err := readLocal(r.root, r.node)
	if err != nil || l.manifest.edited == nil {
		return err
	}
	if !l.isStopped {
		return errors.New("somebody has put back the manifest of the API server")
	}
	if l.editedHash != "" {
		if err := writeRing(r.root, File, l.own); err != nil {
			return err
		}
	}
	file := r.root.Path(r.node.APIServer.StoppedManifest())
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	return wholefile.Rewrite(file, l.manifest.edited, info.Mode().Perm())
}

// confirm records for all nodes that the key is stored, if the operator says so.
func (r *run) confirm(ctx context.Context, s state, target ring) (_ *Waiting, err error) {
	if err := r.checkKeyStored(target.name()); err != nil {
		return nil, err
	}
	how := storeStep(target)
	if !s.own.covers(target) {
		how.Where = hint.OnNodes(s.claim.node)
	}
	isEarly := r.goal.confirmsEarly
	if r.KeyStored == "" {
		isStored, err := r.AskStored(target.name(), how)
		if err != nil {
			return nil, err
		}
		r.goal.confirmsEarly = false
		if isStored {
			r.KeyStored = target.name() // a conflict must not repeat the question
			r.goal.confirmsEarly = isEarly
		}
	}
	switch {
	case r.KeyStored != "":
		s.claim.isStored = true
		return nil, r.api.writeClaim(ctx, s.claim)
	case isEarly:
		return nil, nil
	}
	w := Waiting{Reason: "it is not confirmed that the key " + target.name() + " is stored outside the cluster; --yes does not confirm that", Next: hint.Steps{
		how, {Why: "only then confirm it, and go on", Command: hint.ShellLine("etcdkit", "secrets", "encrypt", "--key-stored", target.name())},
	}}
	if r.NoWait {
		return &w, nil
	}
	return nil, hint.WithSteps(refuse("%s", w.Reason), w.Next...)
}

// rewrite runs under the lock, so that the runs on the other nodes find only what it has left.
func (r *run) rewrite(ctx context.Context, own ring) error {
	if err := r.checkQuota(ctx, own.name()); err != nil { // the plan may be hours old
		return err
	}
	rewritten, left, err := r.rewriteSecrets(ctx, own)
	r.outcome.Secrets += rewritten
	r.outcome.NotRewritten, r.isRewritten = left, err == nil
	return err
}

// finish is a step of its own, so that the run ends only if all API servers still encrypt with the key after the rewrite.
// Secrets that were not rewritten do not keep the claim open: their key stays, and a leaked one must be replaceable.
func (r *run) finish(ctx context.Context, s state) error {
	if !s.claim.isDone {
		s.claim.isDone = true
		if err := r.api.writeClaim(ctx, s.claim); err != nil {
			return err
		}
	}
	r.isDone = true
	return r.removeCopies(s.own, draftFile, ReceivedFile)
}
