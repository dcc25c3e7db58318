package restoring

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/restore"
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

// settleBump raises an automatic bump if it would not pass what the repository shows, and refuses a bump that is
// too small for a moment.
//
// Members with different bumps must not form a cluster. The default token prevents that, because it contains the bump. A
// token from a plan has fixed the bump, so it stays. With any other token, only the operator can give all members the same bump.
func (s *source) settleBump(ctx context.Context, a *app.App, o restoreOptions, opts *restore.Options) error {
	if s.inRepository() {
		s.reached = s.readReached(ctx, a)
	}
	if !opts.Bump.Auto {
		return s.checkBump(*opts, s.isPinned() && !o.plan)
	}
	if !s.inRepository() || restore.IsToken(opts.Token) {
		return nil
	}
	seen := s.reached.related()
	mustRefuse := opts.Token != "" && len(restore.Members(*opts)) > 1 && !o.plan
	if !mustRefuse { // a cluster that may be an earlier restore is worth a larger bump, but no refusal
		seen = higher(seen, s.reached.unclaimed)
	}
	by := restore.BumpPast(s.restoredRevision(*opts), seen.revision)
	if by == restore.UsualBump {
		return nil
	}
	if mustRefuse {
		return cli.Guard(hint.With(fmt.Errorf("the usual bump is too small: %s", seen),
			"restore every member with %s; if the other members are already restored and running, use their --bump-revision instead", bumpFlags(by)))
	}
	a.Note("%s, so this restore uses %s", seen, bumpFlags(by))
	opts.Bump = restore.Bump{By: by, Compacted: true}
	return nil
}

// servedRevision returns the highest revision in the data that the restore, or the commands of a plan, would replace on this machine.
func (o *restoreOptions) servedRevision(ctx context.Context, opts restore.Options) int64 {
	served := restore.ServedRevision(ctx, opts.DataDir)
	for _, m := range restore.Members(opts) {
		if dir := dirOf(opts.DataDir, opts, m); o.plan && dir != opts.DataDir {
			served = max(served, restore.ServedRevision(ctx, dir))
		}
	}
	return served
}

// adviseBump turns a bump that stays behind the old data into a refusal. It returns other errors as they are.
// A member cannot raise its bump by itself, because the others may lack that data.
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

// checkBump returns an error if the bump of an earlier revision does not exceed the newest revision of its cluster.
// A pinned command, as in a plan, is accepted: it must work for the last member too, even if the log has grown.
func (s *source) checkBump(opts restore.Options, pinned bool) error {
	if pinned || opts.ToRevision == 0 {
		return nil
	}
	return opts.Bump.CheckPasses(opts.ToRevision, s.opened.Reached)
}

// warnSmallBump warns if a restored revision does not pass one that clients may have seen. Without a bump, a restore is
// expected to go back behind its own cluster, and its result says so.
func (s *source) warnSmallBump(a *app.App, revision int64, by uint64) {
	if s.reached == nil {
		return
	}
	seen := s.reached.successors
	if by > 0 {
		seen = higher(s.reached.related(), s.reached.unclaimed)
	}
	if uint64(revision)+by > uint64(seen.revision) {
		return
	}
	a.Warn("bumping revision %d by %d is not enough: clients may already know revision %d of cluster %s; restart all of its clients, or restore all members with %s",
		revision, by, seen.revision, seen.cluster, bumpFlags(restore.BumpPast(revision, seen.revision)))
}
