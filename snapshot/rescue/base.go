package rescue

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// base is a state from which the history can be applied.
type base struct {
	name    string     // for people
	file    *file      // nil for the empty database
	tree    *mvccdb.DB // likewise
	isSpare bool       // it is not the tree that etcd would use, so its faults are not reported

	examined
	isSummed   bool   // checksums cover all of it
	isRestored bool   // see the tie of this name
	doubt      string // why it may not be a true state, "" if nothing speaks against it
	continuation
}

// findBases returns the bases of all sources, and the files whose last commit is refuted.
func (r *rescue) findBases(ctx context.Context) (all []*base, refuted []*file, err error) {
	for _, f := range r.files {
		r.step("checking %s", f.path)
		trees, err := r.examineTrees(ctx, f)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", f.path, err)
		}
		for _, b := range trees {
			if b.isBase() {
				all = append(all, b)
				continue
			}
			r.reject(b, b.faults...)
			if b.standing == refutedTree && !b.isSpare && !f.hasUnreadablePage {
				refuted = append(refuted, f)
			}
		}
	}
	if r.history.isFounded() {
		all = append(all, &base{name: "an empty database", state: new(mvccdb.State), revision: 1, isSummed: true})
	}
	for _, b := range all {
		b.continuation, err = r.continuationOf(b)
		if err != nil {
			return nil, nil, err
		}
	}
	return all, refuted, nil
}

// examineTrees returns at most two commits of a file, the newer one first. Those without faults are bases.
func (r *rescue) examineTrees(ctx context.Context, f *file) (all []*base, err error) {
	if len(f.Trees) > 0 {
		last, err := r.examineLastCommit(ctx, f)
		if err != nil {
			return nil, err
		}
		all = append(all, last)
		// After a restore, the previous commit belongs to the old cluster. A restore writes term 1, which has no election,
		// and one entry for each member. If the last commit is damaged, the previous one still has the restored keys.
		isJustRestored := last.state.Term == 1 && last.index <= uint64(len(last.state.Members))
		if isJustRestored && last.isBase() {
			return all, nil
		}
	}
	if len(f.Trees) == 2 {
		previous := &base{name: "the previous commit of " + f.path, file: f, tree: f.Trees[1], isSpare: true, doubt: all[0].doubt}
		previous.examined, err = examine(ctx, f, previous.tree, r.history, r.written)
		return inOrder(*all[0], *previous), err
	}
	if len(all) > 0 && all[0].isBase() {
		return all, nil
	}
	// Trees before the last two have lost pages to later commits, and what is left of them can look whole. Without a meta
	// page, only the WAL can show that a tree is not such a mix.
	for _, tree := range f.found[:min(len(f.found), 2-len(f.Trees))] {
		b := &base{name: fmt.Sprintf("the commit at page %d of %s", tree.Root(), f.path), file: f, tree: tree, isSpare: true}
		b.examined, err = examine(ctx, f, tree, r.history, r.written)
		if err != nil {
			return nil, err
		}
		if b.isConfirmed() {
			all = append(all, b)
		}
	}
	return all, nil
}

// examineLastCommit examines the tree that etcd would use, and what the SHA-256 of a backup says about it.
func (r *rescue) examineLastCommit(ctx context.Context, f *file) (b *base, err error) {
	b = &base{name: f.path, file: f, tree: f.Trees[0], isSummed: f.isSummed(), isRestored: r.ties[f] == restored}
	if b.isRestored {
		b.examined, err = examine(ctx, f, b.tree, new(history), new(written))
		b.examined = b.beforeFirstEntry()
		return b, err
	}
	b.examined, err = examine(ctx, f, b.tree, r.history, r.written)
	switch {
	case f.isInstalled && f.trailer == mvccdb.TrailerGood:
		r.damage(f.path, "a backup was copied over the database")
	case f.isInstalled && f.trailer == mvccdb.TrailerBad: // it is then as good as any database of a member
		r.damage(f.path, "a backup was copied over the database; its SHA-256 proves nothing, because each start of etcd changes the file")
	case f.trailer == mvccdb.TrailerBad:
		const what = "the SHA-256 at the end does not match, so any value may have changed"
		r.damage(f.path, what)
		b.doubt = f.path + ": " + what
	case r.ties[f] == unchecked:
		b.doubt = f.path + " is used, but nothing shows that it has the history of " + r.sources[0].path
	}
	return b, err
}

// beforeFirstEntry returns what a restore makes of a backup: a state without members, to which all entries apply.
func (e examined) beforeFirstEntry() examined {
	state := *e.state
	state.Members = nil
	e.state = &state
	e.index = 0
	e.term = 0
	return e
}

// inOrder returns the two commits of a file, with a new verdict if the last one contains less than the previous one.
// Either it has a stale page then, or a later commit has reused a page of the previous one, or the previous one is from
// another WAL.
func inOrder(last, previous base) []*base {
	isInOrder := last.revision >= previous.revision && last.index >= previous.index
	switch {
	case isInOrder, !last.isBase(), !previous.isBase():
	case last.isConfirmed() && !previous.isConfirmed():
		return []*base{&last}
	case last.isConfirmed(): // the outcomes of both are compared later
	default:
		const what = "the last commit contains less than the previous one: a page is stale"
		last.verdict = verdict{refutedTree, []string{what}}
		if !previous.isConfirmed() {
			previous.doubt = last.name + ": " + what + ", and no WAL shows which one"
		}
	}
	return []*base{&last, &previous}
}

// reject reports why a base cannot be used. That is damage only for the tree that etcd would use. An intact backup that
// does not lead to a true state still gives its records, and is not damaged.
func (r *rescue) reject(b *base, faults ...string) {
	if b.file == nil || b.isSpare {
		return
	}
	if b.isSummed && !b.file.isInstalled {
		r.reason("the WAL cannot be applied to %s: %s", b.name, faults[0])
		return
	}
	for _, what := range faults {
		r.damage(b.file.path, what)
	}
}

// isCopyOf reports whether two bases come from the same disk, as those of a directory and of its copy do. They share
// their damage, so one cannot confirm the other.
func (b *base) isCopyOf(other *base) bool {
	if b.file == nil || other.file == nil {
		return false
	}
	ids := []uint64{b.file.source.memberID(), other.file.source.memberID()}
	switch {
	case b.file.source == other.file.source:
		return false
	case !slices.Contains(ids, 0):
		return ids[0] == ids[1]
	}
	return b.index == other.index && b.tree.Root() == other.tree.Root() && b.tree.Extent() == other.tree.Extent()
}
