package maintain

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

const actionForget = "forget"

// AbortOptions selects the replacement to abort.
type AbortOptions struct {
	Old    string // ID or name of the old member
	DryRun bool
}

// AbortReplace aborts a replacement in progress: it removes the new member if that is still a
// learner, and deletes the note. It cannot bring back an old member that was already removed; the
// plan then says so.
func AbortReplace(ctx context.Context, tools Tools, endpoints []string, opts AbortOptions) (*Outcome, error) {
	r := &replacement{maintenance: newMaintenance(tools, endpoints, DefragOptions{}), request: ReplaceOptions{Old: opts.Old}}
	err := r.abort(ctx, opts)
	if r.lock != nil {
		err = errors.Join(err, r.lock.Release(ctx))
	}
	return r.out, err
}

func (r *replacement) abort(ctx context.Context, opts AbortOptions) error {
	facts, err := r.gather(ctx)
	if err != nil {
		return err
	}
	if err := voterWithQuorum(facts); err != nil {
		return err
	}
	notes, err := r.notes(ctx, facts)
	if err != nil {
		return err
	}
	r.note, err = onlyNote(notes, opts.Old)
	if err != nil {
		return err
	}
	r.noted, r.request.PeerURLs, r.request.Name = true, r.note.PeerURLs, r.note.Name
	r.place(facts)
	r.out.Plan = r.undoing()
	if r.tools.Planned != nil {
		r.tools.Planned(r.out.Plan)
	}
	if opts.DryRun {
		return nil
	}
	if err := r.takeLock(ctx, facts); err != nil {
		return err
	}
	for _, a := range r.out.Plan {
		if err := r.checkInterrupted(ctx); err != nil {
			return err
		}
		if err := r.undo(ctx, facts, a); err != nil {
			return err
		}
	}
	return nil
}

// undoing returns the steps that abort the replacement.
func (r *replacement) undoing() []Action {
	plan := []Action{}
	left := "the old member " + r.note.OldID + " stays"
	if r.old == nil {
		left = "the old member " + r.note.OldID + " was already removed, which cannot be undone: add another member afterwards"
	}
	switch {
	case r.new != nil && r.new.Learner:
		plan = append(plan, Action{Action: actionRemove, Member: r.new.Label(), MemberIDHex: r.new.IDHex, Detail: "a learner, so quorum does not change"})
	case r.new != nil:
		left += "; the new member " + r.new.Named() + " already has a vote and stays"
	}
	return append(plan, Action{Action: actionForget, Detail: "the replacement of " + r.note.OldID + " by " + r.note.Name + " at " + strings.Join(r.note.PeerURLs, ",") + "; " + left})
}

func (r *replacement) undo(ctx context.Context, facts cluster.Facts, a Action) error {
	return r.runStep(a.Action, a.Member, func() (string, error) {
		if a.Action == actionForget {
			return replacePrefix + r.note.OldID, r.forget(ctx, facts)
		}
		err := r.change(ctx, facts, func(ctx context.Context, client Operator) error {
			_, err := client.MemberRemove(ctx, r.new.ID)
			if etcd.Is(err, rpctypes.ErrMemberNotFound) {
				return nil
			}
			return err
		})
		return "the learner was removed", err
	})
}

// notes reads the notes of all replacements in progress.
func (r *replacement) notes(ctx context.Context, facts cluster.Facts) ([]note, error) {
	client, err := r.openVoter(ctx, facts)
	if err != nil {
		return nil, err
	}
	defer func() { _ = client.Close() }()
	ctx, cancel := etcd.Bound(ctx, cluster.DefaultTimeout)
	defer cancel()
	resp, err := client.Get(ctx, replacePrefix, clientv3.WithPrefix())
	if err != nil {
		return nil, fmt.Errorf("read the replacements in progress: %w", err)
	}
	out := make([]note, len(resp.Kvs))
	for i, kv := range resp.Kvs {
		if err := json.Unmarshal(kv.Value, &out[i]); err != nil {
			return nil, fmt.Errorf("read %s: %w", kv.Key, err)
		}
	}
	return out, nil
}

// onlyNote returns the note about the old member with this ID or name.
func onlyNote(notes []note, old string) (note, error) {
	var found []note
	var known []string
	for _, n := range notes {
		known = append(known, strings.TrimSpace(n.OldID+" "+n.OldName)+" by "+n.Name)
		if sameID(n.OldID, old) {
			return n, nil
		}
		if n.matches(old) {
			found = append(found, n)
		}
	}
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return note{}, hint.With(fmt.Errorf("%w: %q matches several replacements: %s", cluster.ErrAmbiguous, old, strings.Join(known, "; ")), "use the ID of the old member")
	case len(notes) == 0:
		return note{}, fmt.Errorf("%w %q is being replaced: no replacement is in progress", cluster.ErrNoMember, old)
	}
	return note{}, fmt.Errorf("%w %q is being replaced; in progress: %s", cluster.ErrNoMember, old, strings.Join(known, "; "))
}
