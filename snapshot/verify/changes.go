package verify

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// storedChange is a change in a database. Two are equal if etcd stores the same.
type storedChange struct {
	rev mvccdb.Revision
	key string
	sum [sha256.Size]byte // of everything that is stored
}

func storedChangeOf(r *mvccdb.Record) storedChange {
	return storedChange{r.Rev, string(r.Key), sha256.Sum256(slices.Concat(r.RawKey, r.RawValue))}
}

// changeSource calls fn with changes, in the order of their revisions.
type changeSource func(ctx context.Context, fn func([]storedChange) error) error

// compareChanges compares all changes of two sources with their places in their transactions. It returns their
// number.
func compareChanges(ctx context.Context, replayed, taken changeSource) (n int, err error) {
	ctx, stop := context.WithCancel(ctx)
	batches, ended := make(chan []storedChange), make(chan error, 1)
	defer func() {
		stop()
		for range batches { // until the other scan has ended
		}
	}()
	go func() {
		defer close(batches)
		ended <- taken(ctx, func(some []storedChange) error {
			select {
			case batches <- some:
				return nil
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		})
	}()
	other := &changeQueue{batches: batches}
	err = replayed(ctx, func(some []storedChange) error {
		for _, a := range some {
			b, more := other.next()
			if !more {
				if err := <-ended; err != nil {
					return err
				}
			}
			if !more || a != b {
				return differsAt(a, b, more)
			}
			n++
		}
		return nil
	})
	if err != nil {
		return n, err
	}
	if b, more := other.next(); more {
		return n, differsAt(b, b, true)
	}
	return n, <-ended
}

// changeQueue returns changes one by one.
type changeQueue struct {
	batches <-chan []storedChange
	rest    []storedChange
}

func (q *changeQueue) next() (c storedChange, more bool) {
	for more = true; more && len(q.rest) == 0; {
		q.rest, more = <-q.batches
	}
	if more {
		c, q.rest = q.rest[0], q.rest[1:]
	}
	return c, more
}

// differsAt returns errReplayed with the first of two changes. The second one may be missing.
func differsAt(a, b storedChange, more bool) error {
	if more && b.rev.Main < a.rev.Main {
		a = b
	}
	return fmt.Errorf("%w: the first difference is key %s at revision %d", errReplayed, output.Printable(a.key), a.rev.Main)
}

// changesInDir returns the wanted changes in a data directory.
func changesInDir(dir string, isWanted func(*mvccdb.Record) bool) changeSource {
	return func(ctx context.Context, fn func([]storedChange) error) error {
		db, err := dbfile.Open(ctx, dbfile.PathIn(dir), time.Second)
		if err != nil {
			return err
		}
		return errors.Join(changesInDatabase(db.DB, isWanted)(ctx, fn), db.Close())
	}
}

// changesInDatabase returns the wanted changes in a database. If ranges are given, it skips the pages outside them.
func changesInDatabase(db *mvccdb.DB, isWanted func(*mvccdb.Record) bool, ranges ...mvccdb.RevisionRange) changeSource {
	opts := mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}, Revisions: ranges}
	return func(ctx context.Context, fn func([]storedChange) error) error {
		return mvccdb.Scan(ctx, db, opts, func(b *mvccdb.Batch) (some []storedChange, _ error) {
			for i := range b.Records {
				if r := &b.Records[i]; isWanted(r) {
					some = append(some, storedChangeOf(r))
				}
			}
			return some, nil
		}, fn)
	}
}

// compareHistory compares the changes after one revision up to another in a log and in a database, which must not have compacted them.
func compareHistory(ctx context.Context, log *changelog.Log, db *mvccdb.DB, after, upTo int64) error {
	if after >= upTo {
		return nil
	}
	logged := func(ctx context.Context, fn func([]storedChange) error) error {
		change := func(r *mvccdb.Record) error { return fn([]storedChange{storedChangeOf(r)}) }
		return log.Each(ctx, after, upTo, change, func(int64, int64) error { return nil })
	}
	isBetween := func(r *mvccdb.Record) bool { return after < r.Rev.Main && r.Rev.Main <= upTo }
	_, err := compareChanges(ctx, logged, changesInDatabase(db, isBetween, mvccdb.RevisionRange{First: after + 1, Last: upTo}))
	return err
}
