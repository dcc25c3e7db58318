package restoreplan

import (
	"context"
	"fmt"

	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// Shortfall means that a bump does not pass a revision that clients may have seen.
type Shortfall struct {
	Seen   Peak
	Enough uint64 // the bump for all members
}

// SmallBumpError means that the automatic bump is too small, and that one member must not raise it alone.
type SmallBumpError struct{ Shortfall }

func (e *SmallBumpError) Error() string {
	return fmt.Sprintf("the usual bump is too small: %s", e.Seen)
}

// RaiseBump returns the bump that replaces an automatic one, or nil if the usual bump takes a revision past what the
// repository shows. isPlan means that the result is for the commands of all members.
//
// Members with different bumps must not form a cluster. The default token prevents that, because it contains the bump. A
// token from a plan has fixed the bump, so it stays. With any other token, only the operator can give all members the same
// bump, so the error is a *SmallBumpError.
func (r Reached) RaiseBump(revision int64, opts restore.Options, isPlan bool) (*Shortfall, error) {
	if !opts.Bump.Auto || restore.IsToken(opts.Token) {
		return nil, nil
	}
	seen := r.related()
	mustRefuse := opts.Token != "" && len(restore.Members(opts)) > 1 && !isPlan
	if !mustRefuse { // a cluster that may be an earlier restore is worth a larger bump, but no refusal
		seen = higher(seen, r.Unclaimed)
	}
	short := Shortfall{seen, restore.BumpPast(revision, seen.Revision)}
	switch {
	case short.Enough == restore.UsualBump:
		return nil, nil
	case mustRefuse:
		return nil, &SmallBumpError{short}
	}
	return &short, nil
}

// ShortfallOf returns nil if a bump takes a revision past all that clients may have seen. Without a bump, a restore is
// expected to go back behind its own cluster.
func (r Reached) ShortfallOf(revision int64, by uint64) *Shortfall {
	seen := r.Successors
	if by > 0 {
		seen = higher(r.related(), r.Unclaimed)
	}
	if uint64(revision)+by > uint64(seen.Revision) {
		return nil
	}
	return &Shortfall{seen, restore.BumpPast(revision, seen.Revision)}
}

// CheckBump returns an error if the given bump of an earlier revision does not exceed the newest revision of its cluster.
// A command that names its backup, as in a plan, is accepted: it must work for the last member too, even if the log has grown.
func CheckBump(opts restore.Options, newest int64, namesBackup bool) error {
	if namesBackup || opts.ToRevision == 0 {
		return nil
	}
	return opts.Bump.CheckPasses(opts.ToRevision, newest)
}

// ServedRevision returns the highest revision in the data that a restore, or the commands of a plan, would replace on this machine.
func ServedRevision(ctx context.Context, opts restore.Options, isPlan bool) int64 {
	served := restore.ServedRevision(ctx, opts.DataDir)
	for _, m := range restore.Members(opts) {
		if dir := DirOf(opts.DataDir, opts, m); isPlan && dir != opts.DataDir {
			served = max(served, restore.ServedRevision(ctx, dir))
		}
	}
	return served
}
