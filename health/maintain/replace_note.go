package maintain

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// replacePrefix is the prefix of the notes about replacements in progress. Without a note, a
// replacement could not be resumed after the old member was removed.
const replacePrefix = cluster.ReplacePrefix

// note describes a replacement in progress.
type note cluster.Replacement

// begun returns the note about the old member, or nil. It returns ErrRefused if the new member is
// already replacing another one. It ignores the notes of finished replacements, and remembers
// them for deletion.
func (r *replacement) begun(ctx context.Context, facts cluster.Facts) (*note, error) {
	notes, err := r.notes(ctx, facts)
	if err != nil {
		return nil, err
	}
	var other *note
	for _, n := range notes {
		if successor := n.successor(facts); successor != nil && !r.isRepeated(n, *successor) {
			r.finished = append(r.finished, n.OldID)
			continue
		}
		if n.matches(r.request.Old) {
			return &n, n.onlyOne(facts, r.request.Old)
		}
		if cluster.SharesURL(n.PeerURLs, r.request.PeerURLs) {
			other = &n
		}
	}
	if other != nil {
		return nil, hint.With(fmt.Errorf("%w: %s at %s is already replacing %s (%s)", ErrRefused, other.Name, strings.Join(other.PeerURLs, ","), other.OldName, other.OldID),
			"%s", other.nextSteps())
	}
	return nil, nil
}

// successor returns the new member if the replacement is finished: the old member was removed and
// the new one has a vote. The note remains if the run was interrupted at its end.
func (n note) successor(facts cluster.Facts) *cluster.Member {
	var found *cluster.Member
	for i, m := range facts.Members {
		switch {
		case !m.Listed:
		case sameID(m.IDHex, n.OldID):
			return nil
		case !m.Learner && cluster.SharesURL(m.PeerURLs, n.PeerURLs):
			found = &facts.Members[i]
		}
	}
	return found
}

// isRepeated reports whether the user repeats the command of a finished replacement. If only the
// name matches and the new member is not alive, the user wants to replace the new member.
func (r *replacement) isRepeated(n note, successor cluster.Member) bool {
	same := n.matches(r.request.Old) && n.Name == r.request.Name && sameURLs(n.PeerURLs, r.request.PeerURLs)
	return same && (sameID(n.OldID, r.request.Old) || successor.Life().Alive)
}

// matches reports whether the note is about the old member with this ID or name.
func (n note) matches(old string) bool {
	return n.Old == old || n.OldName == old || sameID(n.OldID, old)
}

// onlyOne returns ErrAmbiguous if the name also matches a member that is not part of the
// replacement.
func (n note) onlyOne(facts cluster.Facts, old string) error {
	if sameID(n.OldID, old) {
		return nil
	}
	var others []cluster.Member
	for _, m := range facts.Members {
		if m.Listed && cluster.Matches(m, old) && m.IDHex != n.OldID && !cluster.SharesURL(m.PeerURLs, n.PeerURLs) {
			others = append(others, m)
		}
	}
	if len(others) == 0 {
		return nil
	}
	return hint.With(fmt.Errorf("%w: %q matches %s, which is being replaced, and %s", cluster.ErrAmbiguous, old, n.OldID, verdict.Names(others)), "use the ID of the member")
}

// nextSteps returns the commands that resume and abort the replacement.
func (n note) nextSteps() string {
	return fmt.Sprintf("resume the replacement:%s\nor abort it:%s",
		cluster.Replacement(n).ResumeCommand(), abortCommand(n.OldID))
}

func abortCommand(oldID string) string {
	return hint.Command("etcdkit", "member", "replace", "--abort", oldID)
}

// sameID compares IDs in hexadecimal, with or without leading zeros.
func sameID(a, b string) bool {
	return strings.EqualFold(strings.TrimLeft(a, "0"), strings.TrimLeft(b, "0"))
}

// sameURLs reports whether two lists contain the same URLs.
func sameURLs(a, b []string) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(u string) bool { return !cluster.HasURL(b, u) })
}

// write writes the note and deletes those of finished replacements. If an alarm blocks writes, it
// continues without a note, because the replacement can be the way to clear the alarm.
func (r *replacement) write(ctx context.Context, facts cluster.Facts) error {
	text, err := json.Marshal(r.note)
	if err != nil {
		return fmt.Errorf("note the replacement: %w", err)
	}
	return r.change(ctx, facts, func(ctx context.Context, client Operator) error {
		_, err := client.Put(ctx, replacePrefix+r.note.OldID, string(text))
		if etcd.RefusesWrites(err) {
			return nil
		}
		r.noted = err == nil
		for _, oldID := range r.finished {
			if err == nil {
				_, err = client.Delete(ctx, replacePrefix+oldID)
			}
		}
		return err
	})
}

// forget deletes the note.
func (r *replacement) forget(ctx context.Context, facts cluster.Facts) error {
	if !r.noted {
		return nil
	}
	return r.change(ctx, facts, func(ctx context.Context, client Operator) error {
		_, err := client.Delete(ctx, replacePrefix+r.note.OldID)
		return err
	})
}
