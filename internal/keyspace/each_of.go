package keyspace

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

// bytesAhead is how much of a range is collected before its turn.
const bytesAhead = 1 << 20

// IsLive reports whether a source is or wraps a live cluster. There, a read costs a round trip and
// the bytes of its range. In a file, it costs a pass over all keys.
func IsLive(s Source) bool {
	if wrapper, ok := s.(interface{ Unwrap() Source }); ok {
		return IsLive(wrapper.Unwrap())
	}
	_, ok := s.(*Cluster)
	return ok
}

// EachOf is [Source.Each] for several ranges. It calls fn with the index of the range, one call at a time, and in
// the order of the ranges and their keys. A live cluster is asked for the next ranges meanwhile. EachOf returns the
// newest revision of the ranges, or the error of the first one that fails.
func EachOf(ctx context.Context, s Source, ranges []Range, fn func(n int, rec *Record) error) (revision int64, err error) {
	if len(ranges) > 1 && IsLive(s) {
		return eachSideBySide(ctx, s, ranges, fn)
	}
	for n, r := range ranges {
		revision, err = s.Each(ctx, r, func(rec *Record) error { return fn(n, rec) })
		if err != nil {
			break
		}
	}
	return revision, err
}

func eachSideBySide(ctx context.Context, s Source, ranges []Range, fn func(n int, rec *Record) error) (revision int64, err error) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(etcd.ReadsAtOnce)
	previous := make(chan struct{})
	close(previous)
	for n, r := range ranges {
		ahead, done := &readAhead{turn: previous, visit: func(rec *Record) error { return fn(n, rec) }}, make(chan struct{})
		previous, r.isAhead = done, ahead.isAhead
		group.Go(func() error {
			read, err := s.Each(ctx, r, func(rec *Record) error { return ahead.add(ctx, rec) })
			if err := ahead.flush(ctx); err != nil {
				return err
			}
			revision = max(revision, read) // only the range whose turn it is gets here
			if err == nil {
				close(done)
			}
			return err
		})
	}
	err = group.Wait()
	return revision, err
}

// readAhead holds the first records of a range until the earlier ranges are complete.
type readAhead struct {
	turn  <-chan struct{} // is closed then
	visit func(*Record) error
	held  []*Record
	bytes int
}

// isAhead reports whether an earlier range is incomplete.
func (a *readAhead) isAhead() bool {
	select {
	case <-a.turn:
		return false
	default:
		return true
	}
}

// add visits or holds a record. It waits for its turn if it holds too much.
func (a *readAhead) add(ctx context.Context, rec *Record) error {
	const overhead = 200 // bytes of a record without its key and value
	a.held, a.bytes = append(a.held, rec), a.bytes+len(rec.Key)+len(rec.Value)+overhead
	if a.bytes < bytesAhead && a.isAhead() {
		return nil
	}
	return a.flush(ctx)
}

// flush waits for its turn, and visits the records that it holds.
func (a *readAhead) flush(ctx context.Context) error {
	select {
	case <-a.turn:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	held := a.held
	a.held, a.bytes = a.held[:0], 0
	defer clear(held)
	for _, rec := range held {
		if err := a.visit(rec); err != nil {
			return err
		}
	}
	return nil
}
