package watch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
)

// Taken is the period in which a member has begun a snapshot.
type Taken struct {
	From, To  time.Time // by Follower.Now
	Monotonic time.Time // To by time.Now
}

// Fill continues a log at a position with the changes in a snapshot of the cluster, and returns the
// new end of the log. Reading many old changes with a watch would slow the cluster down.
//
// The error is a *CompactedError if the snapshot lacks changes after the log, and ErrHistory if the
// snapshot has another history.
func (f *Follower) Fill(ctx context.Context, at Position, db *mvccdb.DB, taken Taken) (Position, error) {
	state, err := db.State(ctx)
	if err != nil {
		return at, err
	}
	last := at.First - 1
	if compacted := state.CompactRevision(); compacted > last || (compacted == last && at.LastTransaction != "" && !at.IsIn(ctx, db)) {
		return at, &CompactedError{compacted} // a compaction at the last revision can remove a part of the proof
	}
	storing, cancel := withGrace(ctx)
	defer cancel()
	s := f.begin(at)
	s.members = state.MemberIDs()
	if s.auth.AuthRevision > 0 { // else it must stay unknown: etcd 3.4 would never report a later change
		s.auth = state.Auth()
	}
	s.stored, err = db.LeaseTTLs(ctx)
	if err != nil {
		return at, err
	}
	seen := changelog.NewSequence(last)
	opts := pagesWith(last, changelog.End)
	err = mvccdb.Scan(ctx, db, opts, func(b *mvccdb.Batch) ([]*mvccdb.Record, error) { return recordsIn(b, last, changelog.End) },
		func(some []*mvccdb.Record) error {
			n := 0
			for ; n < len(some) && some[n].Rev.Main == last; n++ {
				_ = seen.Event(some[n]) // an incomplete transaction has another fingerprint
			}
			some = some[n:]
			if len(some) == 0 {
				return nil
			}
			if err := at.compare(seen); err != nil {
				return err
			}
			return s.add(storing, some)
		})
	if err == nil {
		err = at.compare(seen)
	}
	if err != nil {
		return s.end, fmt.Errorf("continue the change log with a snapshot: %w", err)
	}
	if s.open != nil {
		mark, _, _ := s.times.add(changelog.Mark{Revision: s.open.LastRevision(), From: taken.From, To: taken.To}, taken.Monotonic)
		s.pending = []changelog.Mark{mark}
		err = s.writeMarks()
	}
	if err == nil {
		err = s.seal(storing)
	}
	return s.end, err
}

// IsIn reports whether a snapshot contains the last transaction before the position.
func (p Position) IsIn(ctx context.Context, db *mvccdb.DB) bool {
	seen, err := p.lastTransactionIn(ctx, db)
	return err == nil && seen.Events > 0 && p.follows(seen)
}

// DiffersIn reports whether a database certainly has another transaction at the last revision of the log.
func (p Position) DiffersIn(ctx context.Context, db *mvccdb.DB) bool {
	if state, err := db.State(ctx); err != nil || state.CompactRevision() >= p.First-1 { // a part of it may be compacted
		return false
	}
	seen, err := p.lastTransactionIn(ctx, db)
	return err == nil && seen.Events > 0 && p.compare(seen) != nil
}

// lastTransactionIn returns the changes that a database has at the last revision of the log.
func (p Position) lastTransactionIn(ctx context.Context, db *mvccdb.DB) (*changelog.Sequence, error) {
	last := p.First - 1
	seen := changelog.NewSequence(last)
	return seen, mvccdb.Scan(ctx, db, pagesWith(last, last),
		func(b *mvccdb.Batch) ([]*mvccdb.Record, error) { return recordsIn(b, last, last) },
		func(some []*mvccdb.Record) error {
			for _, r := range some {
				if err := seen.Event(r); err != nil {
					return err
				}
			}
			return nil
		})
}

// compare returns ErrHistory unless the last transaction of the log is the one that was seen.
func (p Position) compare(seen *changelog.Sequence) error {
	if p.LastTransaction != "" && !p.follows(seen) {
		return fmt.Errorf("%w: revision %d differs from the same revision in the change log", ErrHistory, p.First-1)
	}
	return nil
}

// pagesWith limits a scan to the pages that may have the changes from one revision up to another.
func pagesWith(first, last int64) mvccdb.Options {
	return mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}, Revisions: []mvccdb.RevisionRange{{First: first, Last: last}}}
}

// recordsIn copies the records of a batch from one revision up to another.
func recordsIn(b *mvccdb.Batch, first, last int64) (all []*mvccdb.Record, err error) {
	for _, r := range b.Records {
		if r.Rev.Main < first || r.Rev.Main > last {
			continue
		}
		kept, err := mvccdb.DecodeRecord(mvccdb.Element{RawKey: slices.Clone(r.RawKey), RawValue: slices.Clone(r.RawValue)})
		if err != nil {
			return nil, err
		}
		all = append(all, &kept)
	}
	return all, nil
}
