package rescue

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// examined is a tree after the checks that need no copy of it.
type examined struct {
	state       *mvccdb.State
	index, term uint64 // its last entry; term is 0 if unknown
	revision    int64
	// oldest and newest are the revisions of its first and last record.
	oldest, newest mvccdb.Revision

	verdict
	// followsHole means that damage hides the entries before those with which the tree was compared.
	followsHole bool
	// idle are the writes after its last change. They must not change it again, see probe.
	idle []step
}

// verdict is what the checks say about a tree.
type verdict struct {
	standing standing
	faults   []string // why it cannot be a base
}

type standing int

const (
	unrefutedTree standing = iota // nothing speaks against the tree, and no write of the WAL speaks for it
	confirmedTree                 // its last value is one that the entries before its index put
	unusableTree                  // it has a fault that does not put its other keys in doubt, such as a blank part of a value
	refutedTree                   // it lacks keys, or has wrong ones
)

func (v verdict) isBase() bool { return len(v.faults) == 0 }

func (v verdict) isConfirmed() bool { return v.standing == confirmedTree }

// examine checks the pages of a tree, and compares it with the last entries that it claims to contain.
func examine(ctx context.Context, f *file, tree *mvccdb.DB, h *history, w *written) (e examined, err error) {
	e.state, err = tree.State(ctx)
	if err != nil {
		return e.failed(err)
	}
	e.index = e.state.ConsistentIndex
	e.term = termOf(e.state)
	if e.index == 0 && len(h.steps) > 0 { // etcd creates such a database if it finds none
		e.verdict = verdict{unusableTree, []string{"the database contains no entry of the WAL"}}
		return e, nil
	}
	window := h.windowAt(e.index, e.term)
	last, err := tree.LastRecord(ctx)
	if err != nil {
		return e.failed(err)
	}
	c := &content{file: f, tree: tree, written: w, last: map[uint64]change{}, leased: map[uint64]change{}, lastWithValue: map[uint64]int64{}}
	if last != nil { // an entry makes at most one revision, and the last record may be on a page of the next commit
		c.since = last.Rev.Main - int64(len(window)) - entriesAhead
	}
	const mostFaults = 10
	report, err := tree.Check(ctx, mvccdb.CheckOptions{SkipTrailer: true, MaxDamage: mostFaults, Collect: c.collect, Reached: &c.inUse})
	if err != nil {
		return e, err
	}
	e.revision = report.Revision
	e.oldest = report.First
	e.newest = report.Last
	e.verdict = verdictOnPages(report, c)
	if !e.isBase() {
		return e, nil
	}
	e.followsHole = h.hasHoleBefore(window, e.index)
	e.verdict, e.idle, err = compare(ctx, e, c, h, window)
	return e, err
}

// failed turns an error into a fault if the data has caused it.
func (e examined) failed(err error) (examined, error) {
	if !errors.Is(err, mvccdb.ErrDamaged) {
		return e, err
	}
	e.verdict = verdict{unusableTree, []string{err.Error()}}
	return e, nil
}

// verdictOnPages returns the faults that are visible without the WAL.
func verdictOnPages(report *mvccdb.Report, c *content) verdict {
	damage := slices.Concat(report.Damage, report.Warnings)
	concernsKeys := slices.ContainsFunc(damage, func(d *mvccdb.Damage) bool { return d.Bucket == mvccdb.KeyBucket })
	if c.zeros.showsDamage() {
		damage = append(damage, c.zeroed...)
	}
	var faults []string
	for _, d := range damage {
		faults = append(faults, d.Error())
	}
	if more := report.DamageCount - len(report.Damage); more > 0 {
		faults = append(faults, fmt.Sprintf("%d more faults", more))
	}
	switch {
	case concernsKeys:
		return verdict{refutedTree, faults}
	case len(faults) > 0:
		return verdict{unusableTree, faults}
	}
	return verdict{standing: unrefutedTree}
}

// Limits of the comparison of a tree with the history. Stale and reused pages concern the last commits.
const (
	windowEntries = 50_000
	windowBytes   = 64 << 20
	entriesAhead  = 10_000 // a commit of etcd contains at most so many
)

// hasHoleBefore reports whether the WAL has entries before the window of a tree, and lacks the one that would join them.
func (h *history) hasHoleBefore(window []step, index uint64) bool {
	if len(window) == 0 {
		return len(h.steps) > 0 && h.steps[0].Index <= index
	}
	return window[0].Index > h.steps[0].Index && h.at(window[0].Index-1) == nil
}

// windowAt returns the last consecutive entries up to an index, or none if that entry is missing or has another term.
func (h *history) windowAt(index, term uint64) []step {
	last := h.at(index)
	if last == nil {
		return nil
	}
	if term != 0 && last.Term != term {
		return nil
	}
	upTo, _ := h.split(index)
	first, size := len(upTo)-1, 0
	for first > 0 && upTo[first-1].Index+1 == upTo[first].Index {
		if len(upTo)-first >= windowEntries || size >= windowBytes {
			break
		}
		first--
		size += int(upTo[first].Size)
	}
	return upTo[first:]
}
