package restorecmd

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/restoreplan"
)

// parseBump returns how much to bump the restored revision.
func (o *restoreOptions) parseBump() (restore.Bump, error) {
	switch o.bumpText {
	case "auto":
		if o.compacted {
			return restore.Bump{}, cli.Usagef("--mark-compacted requires a number for --bump-revision; auto sets both")
		}
		return restore.Bump{Auto: true}, nil
	case "none", "0":
		if o.compacted {
			return restore.Bump{}, cli.Usagef("--mark-compacted requires a number for --bump-revision")
		}
		return restore.Bump{}, nil
	}
	by, err := strconv.ParseUint(o.bumpText, 10, 63)
	if err != nil {
		return restore.Bump{}, cli.Usagef("invalid --bump-revision %q: want a number, none or auto", o.bumpText)
	}
	if !o.compacted {
		return restore.Bump{}, cli.Usage(hint.With(errors.New("--bump-revision requires --mark-compacted: without it, watches would miss events"), "add --mark-compacted"))
	}
	return restore.Bump{By: by, Compacted: true}, nil
}

// bumpFlags are the flags that end old watches.
func bumpFlags(by uint64) string {
	return "--bump-revision " + strconv.FormatUint(by, 10) + " --mark-compacted"
}

// readReached reads the revisions in the repository of the source. What is unreadable must not prevent a restore.
func (s *source) readReached(ctx context.Context, a *app.App) *restoreplan.Reached {
	reached, err := restoreplan.ReadReached(ctx, s.from.Store, s.opened, s.later)
	if err != nil && ctx.Err() == nil {
		a.Warn("the repository may have higher revisions than those that could be read: %v", err)
	}
	return &reached
}

// settleBump raises an automatic bump if it would not pass what the repository shows, and refuses a bump that is
// too small for a moment.
func (s *source) settleBump(ctx context.Context, a *app.App, o restoreOptions, opts *restore.Options) error {
	if s.inRepository() {
		s.reached = s.readReached(ctx, a)
	}
	if err := restoreplan.CheckBump(*opts, s.opened.Reached, s.isPinned() && !o.plan); err != nil || s.reached == nil {
		return err
	}
	raised, err := s.reached.RaiseBump(s.restoredRevision(*opts), *opts, o.plan)
	if small, found := errors.AsType[*restoreplan.SmallBumpError](err); found {
		return cli.Guard(hint.With(err,
			"restore every member with %s; if the other members are already restored and running, use their --bump-revision instead", bumpFlags(small.Enough)))
	}
	if raised != nil {
		a.Note("%s, so this restore uses %s", raised.Seen, bumpFlags(raised.Enough))
		opts.Bump = restore.Bump{By: raised.Enough, Compacted: true}
	}
	return err
}

// adviseBump turns a bump that stays behind the old data into a refusal. It returns other errors as they are.
// One of several members cannot raise its bump by itself, because the others may lack that data.
func (o *restoreOptions) adviseBump(err error, src *source) error {
	behind, found := errors.AsType[*restore.BehindError](err)
	if !found {
		return err
	}
	return cli.Guard(hint.With(err, "the old data in %s has that revision; restore every member with %s, also those that are already restored:%s",
		o.dataDir, bumpFlags(behind.Enough), o.from.command(src.from.Text, fmt.Sprint("--bump-revision=", behind.Enough), "--mark-compacted")))
}

// restoredRevision returns the revision of a backup or a moment, before the bump.
func (s *source) restoredRevision(opts restore.Options) int64 {
	if opts.ToRevision > 0 {
		return opts.ToRevision
	}
	return s.opened.Manifest.LatestRevision()
}

// warnSmallBump warns if a restored revision does not pass one that clients may have seen.
func (s *source) warnSmallBump(a *app.App, revision int64, by uint64) {
	if s.reached == nil {
		return
	}
	if short := s.reached.ShortfallOf(revision, by); short != nil {
		a.Warn("bumping revision %d by %d is not enough: clients may already know revision %d of cluster %s; restart all of its clients, or restore all members with %s",
			revision, by, short.Seen.Revision, short.Seen.Cluster, bumpFlags(short.Enough))
	}
}
