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

	faults []string // why it is no base
	// isRefuted means that a fault concerns its keys, and is no blank part of a value.
	isRefuted bool
	// isConfirmed means that the last value in the tree is one that the entries before its index put.
	isConfirmed bool
	// followsHole means that damage hides the entries before those with which the tree was compared.
	followsHole bool
	// idle are the writes after its last change. They must not change it again, see probe.
	idle []step
}

// examine checks the pages of a tree, and compares it with the last entries that it claims to contain.
func examine(ctx context.Context, f *file, tree *mvccdb.DB, h *history, w *written) (e examined, err error) {
	e.state, err = tree.State(ctx)
	if err != nil {
		return e.failed(err)
	}
	e.index = e.state.ConsistentIndex
	e.term = termOf(e.state)
	if e.index == 0 && len(h.steps) > 0 { // etcd creates such a database if it finds none
		e.faults = []string{"the database contains no entry of the WAL"}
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
	if err := e.checkPages(ctx, c); err != nil || len(e.faults) > 0 {
		return e, err
	}
	return e.compare(ctx, c, h, window)
}

// failed turns an error into a fault if the data has caused it.
func (e examined) failed(err error) (examined, error) {
	if !errors.Is(err, mvccdb.ErrDamaged) {
		return e, err
	}
	e.faults = []string{err.Error()}
	return e, nil
}

// checkPages reads the whole tree once. It fills c, and adds the faults that are visible without the WAL.
func (e *examined) checkPages(ctx context.Context, c *content) error {
	const mostFaults = 10
	report, err := c.tree.Check(ctx, mvccdb.CheckOptions{SkipTrailer: true, MaxDamage: mostFaults, Collect: c.collect, Reached: &c.inUse})
	if err != nil {
		return err
	}
	e.revision = report.Revision
	e.oldest = report.First
	e.newest = report.Last
	for _, d := range slices.Concat(report.Damage, report.Warnings) {
		e.faults = append(e.faults, d.Error())
		e.isRefuted = e.isRefuted || d.Bucket == mvccdb.KeyBucket
	}
	if c.zeros.showsDamage(len(c.zeroed)) {
		for _, d := range c.zeroed {
			e.faults = append(e.faults, d.Error())
		}
	}
	if more := report.DamageCount - len(report.Damage); more > 0 {
		e.faults = append(e.faults, fmt.Sprintf("%d more faults", more))
	}
	return nil
}

// Limits of the comparison of a tree with the history. Stale and reused pages concern the last commits.
const (
	windowEntries = 50_000
	windowBytes   = 64 << 20
	entriesAhead  = 10_000 // a commit of etcd contains at most so many
)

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
