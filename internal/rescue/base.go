package rescue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// base is a state from which the history can be applied.
type base struct {
	name    string     // for people
	file    *file      // nil for the empty database
	tree    *mvccdb.DB // likewise
	isSpare bool       // not the tree that etcd would use, so its faults are no damage

	state       *mvccdb.State
	index, term uint64 // of its last entry; term is 0 if unknown
	revision    int64
	oldest      mvccdb.Revision // of its records
	isProven    bool            // checksums cover all of it
	doubt       string          // why it may not be a true state, "" if nothing speaks against it
	fit

	steps       []step // that can be applied
	reach       uint64 // index after them
	members     []mvccdb.Member
	hasMajority bool // see follow
	isAlone     bool // nobody can overwrite the entries of the only voter
	unseen      []mvccdb.Member
}

// isCopyOf reports whether two bases come from the same disk, as those of a directory and of its copy do. They share
// their damage, so one cannot confirm the other.
func (b *base) isCopyOf(other *base) bool {
	if b.file == nil || other.file == nil || b.file.source == other.file.source {
		return false
	}
	if id, otherID := b.file.source.memberID(), other.file.source.memberID(); id != 0 && otherID != 0 {
		return id == otherID
	}
	return b.index == other.index && b.tree.Root() == other.tree.Root() && b.tree.Extent() == other.tree.Extent()
}

// refuteTree records that a base lacks keys, so that a salvage does not trust its tree.
func (b *base) refuteTree() {
	if b.file != nil && !b.isProven && (!b.isSpare || b.file.isMixed) {
		b.file.isRefuted = true
	}
}

// findBases returns the bases of all sources that pass the checks which need no copy.
func (r *rescue) findBases(ctx context.Context) (all []*base, err error) {
	for _, s := range r.sources {
		for _, f := range s.files {
			bases, err := r.basesOf(ctx, f)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", f.path, err)
			}
			if len(bases) == 0 && !s.isMember {
				if err := r.adoptDamaged(f); err != nil {
					return nil, err
				}
			}
			all = append(all, bases...)
		}
	}
	if r.history.isFounded() {
		all = append(all, &base{name: "an empty database", state: new(mvccdb.State), revision: 1, isProven: true})
	}
	for _, b := range all {
		if err := r.follow(b); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// basesOf returns at most two usable trees of a file, the newer one first.
func (r *rescue) basesOf(ctx context.Context, f *file) (bases []*base, err error) {
	r.step("checking %s", f.path)
	for i, tree := range f.Trees {
		b := &base{name: f.path, file: f, tree: tree, isSpare: i > 0}
		if b.isSpare && len(bases) > 0 && bases[0].state.Term == 1 && bases[0].index <= uint64(len(bases[0].state.Members)) {
			break // a restore has written the last commit, so the previous one belongs to the old cluster
		}
		if b.isSpare {
			b.name = "the previous commit of " + f.path
		}
		bases, err = r.addIfUsable(ctx, bases, b)
		if err != nil {
			return nil, err
		}
	}
	if len(bases) > 0 || len(f.Trees) == 2 || !f.source.isMember {
		return r.checkOrder(bases), nil
	}
	// Older trees than the last two have lost pages to later commits, and what is left can look whole.
	found, err := f.searchTrees(ctx)
	for _, tree := range found[:min(len(found), 2-len(f.Trees))] {
		if err == nil {
			b := &base{name: fmt.Sprintf("the commit at page %d of %s", tree.Root(), f.path), file: f, tree: tree, isSpare: true}
			bases, err = r.addIfUsable(ctx, bases, b)
		}
	}
	// Only the WAL can show that such a tree is not a mix of several commits.
	return slices.DeleteFunc(bases, func(b *base) bool { return !b.isConfirmed }), err
}

// checkOrder handles a newer tree that contains less than the older one: the first has a stale page, or the second
// a reused one. If the WAL has confirmed the newer tree, the outcomes of both are compared later.
func (r *rescue) checkOrder(bases []*base) []*base {
	if len(bases) == 2 && bases[0].isConfirmed && !bases[1].isConfirmed && bases[1].index > bases[0].index {
		return bases[:1] // its index is not one of this WAL
	}
	if len(bases) < 2 || bases[0].isConfirmed || (bases[0].revision >= bases[1].revision && bases[0].index >= bases[1].index) {
		return bases
	}
	const what = "the last commit contains less than the previous one: a page is stale"
	r.reject(bases[0], what)
	if !bases[1].isConfirmed {
		bases[1].doubt = bases[0].name + ": " + what + ", and no WAL shows which one"
	}
	return bases[1:]
}

func (r *rescue) addIfUsable(ctx context.Context, bases []*base, b *base) ([]*base, error) {
	faults, err := r.examine(ctx, b)
	if len(faults) == 0 && err == nil {
		return append(bases, b), nil
	}
	r.reject(b, faults...)
	return bases, err
}

// reject reports why a base cannot be used.
func (r *rescue) reject(b *base, faults ...string) {
	switch {
	case b.isSpare || len(faults) == 0:
	case b.file == nil:
		r.Unused = append(r.Unused, Finding{"the beginning of the WAL", faults[0]})
	case b.file.source.isMember:
		for _, what := range faults {
			r.damage(b.file.path, what)
		}
	default:
		r.Unused = append(r.Unused, Finding{b.file.path, faults[0]})
	}
}

// examine checks a tree and compares it with the history. It fills in b, and returns its faults.
func (r *rescue) examine(ctx context.Context, b *base) (faults []string, err error) {
	const mostFaults = 10
	b.state, err = b.tree.State(ctx)
	if err == nil {
		b.index, b.term = b.state.ConsistentIndex, b.state.Term
		if version := b.state.ClusterVersion; version == "" || strings.HasPrefix(version, "3.4.") {
			b.term = 0 // etcd 3.4 does not update the one that a restore has written
		}
	}
	if err == nil && b.index == 0 && len(r.history.steps) > 0 { // etcd creates such a database if it finds none
		return []string{"the database contains no entry of the WAL"}, nil
	}
	var w *window
	var content *content
	if err == nil {
		w, err = r.history.windowOf(ctx, b)
	}
	if err == nil {
		content, err = newContent(ctx, b.tree, w.ids, len(w.entries))
	}
	if errors.Is(err, mvccdb.ErrDamaged) {
		return []string{err.Error()}, nil
	} else if err != nil {
		return nil, err
	}
	opts := mvccdb.CheckOptions{SkipTrailer: !b.tree.HasTrailer(), MaxDamage: mostFaults, Collect: content.collect}
	report, err := b.tree.Check(ctx, opts)
	if err != nil {
		return nil, err
	}
	for _, d := range slices.Concat(report.Damage, report.Warnings, content.lostPages()) {
		faults = append(faults, d.Error())
	}
	if more := report.DamageCount - len(report.Damage); more > 0 {
		faults = append(faults, fmt.Sprintf("%d more faults", more))
	}
	if len(faults) > 0 {
		return faults, nil
	}
	b.revision, b.isProven = report.Revision, report.Trailer == mvccdb.TrailerGood
	b.oldest = report.First
	isUsedBackup := r.noteCopiedBackup(b)
	if !b.isSpare {
		b.file.isSummed = b.isProven
	}
	if report.Trailer == mvccdb.TrailerBad && !isUsedBackup {
		const what = "the SHA-256 at the end does not match, so any value may have changed"
		r.damage(b.file.path, what)
		b.doubt = b.file.path + ": " + what
	}
	fault, err := w.check(ctx, b, content)
	if fault == "" && report.Last.Main < b.revision && !b.isProven {
		fault = w.checkHollow(b, report.Last.Main)
	}
	if fault == "" && err == nil && !b.file.source.isMember {
		fault, err = r.checkBelonging(b, w)
	}
	if fault != "" {
		return []string{fault}, nil
	}
	return nil, err
}

// noteCopiedBackup reports a backup in the place of a member's database. isUsed means that etcd has committed to it,
// which breaks its SHA-256: both meta pages of a backup name the same tree.
func (r *rescue) noteCopiedBackup(b *base) (isUsed bool) {
	if !b.file.isInstalled || !b.tree.HasTrailer() {
		return false
	}
	isUsed = len(b.file.Trees) > 1 && !b.isProven
	what := "a backup was copied over the database"
	if isUsed {
		what += "; etcd has written to it since, so its SHA-256 cannot be checked"
	}
	r.damage(b.file.path, what)
	return isUsed
}
