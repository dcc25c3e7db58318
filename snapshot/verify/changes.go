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
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// storedChange is a change in a database. Two are equal if etcd stores the same.
type storedChange struct {
	rev mvccdb.Revision
	key string
	sum [sha256.Size]byte // of everything that is stored
}

// compareChanges compares all changes in two databases with their places in their transactions. It returns their
// number.
func compareChanges(ctx context.Context, replayed, taken string) (n int, err error) {
	ctx, stop := context.WithCancel(ctx)
	batches, ended := make(chan []storedChange), make(chan error, 1)
	defer func() {
		stop()
		for range batches { // until the other scan has ended
		}
	}()
	go func() {
		defer close(batches)
		ended <- eachChange(ctx, taken, func(some []storedChange) error {
			select {
			case batches <- some:
				return nil
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		})
	}()
	other := &changeQueue{batches: batches}
	err = eachChange(ctx, replayed, func(some []storedChange) error {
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

// eachChange calls fn with all changes in a database, in the order of their revisions.
func eachChange(ctx context.Context, path string, fn func([]storedChange) error) error {
	db, err := dbfile.Open(ctx, path, time.Second)
	if err != nil {
		return err
	}
	err = mvccdb.Scan(ctx, db.DB, mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}}, func(b *mvccdb.Batch) (some []storedChange, _ error) {
		for _, r := range b.Records {
			some = append(some, storedChange{r.Rev, string(r.Key), sha256.Sum256(slices.Concat(r.RawKey, r.RawValue))})
		}
		return some, nil
	}, fn)
	return errors.Join(err, db.Close())
}
