package objects

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// Types of watch events, as the API server names them. An object that begins or ceases to match the selectors counts as
// added or deleted.
const (
	WatchAdded    = "ADDED"
	WatchModified = "MODIFIED"
	watchDeleted  = "DELETED"
)

// watchRetry is the pause between attempts to resume a watch.
const watchRetry = 500 * time.Millisecond

// Watch follows the objects of a query in a live cluster. It keeps only their keys and revisions in memory, and calls
// one of its functions at a time.
type Watch struct {
	Reader  *Reader
	Cluster *keyspace.Cluster
	Query   Query
	Changed func(event string, i *Item) error // a deleted object has its last value
	Warn    func(error)                       // for interruptions and unreadable objects
	Resumed func()

	mu      sync.Mutex
	listed  map[string]int64 // the revisions of the matching objects, by their keys
	decoder *Decoder
	stop    context.CancelCauseFunc
}

// Begin pins the revision of the Reader, so that no change is lost between a list and Run.
func (w *Watch) Begin(ctx context.Context) (err error) {
	w.listed, w.decoder = make(map[string]int64), NewDecoder()
	if ranges := w.Query.Selections[0].ranges(w.Reader.Prefixes, 0); w.Reader.Revision == 0 && len(ranges) > 0 {
		w.Reader.Revision, err = w.Cluster.Revision(ctx, ranges[0])
		w.Cluster.Pin(w.Reader.Revision) // its compaction is then no mistake of the user
	}
	return err
}

// Listed records an object of the list that precedes Run.
func (w *Watch) Listed(i *Item) { w.listed[string(i.Record.Key)] = i.ModRevision }

// Run reports the changes after the list until ctx ends, Changed fails, or etcd denies access.
func (w *Watch) Run(ctx context.Context) error {
	ctx, w.stop = context.WithCancelCause(ctx)
	defer w.stop(nil)
	var running sync.WaitGroup
	for _, s := range w.Query.Selections {
		for _, keys := range s.ranges(w.Reader.Prefixes, w.Reader.Revision) {
			running.Go(func() { w.stop(w.follow(ctx, s, keys)) })
		}
	}
	running.Wait()
	return context.Cause(ctx)
}

// follow watches one range of keys, and resumes after interruptions.
func (w *Watch) follow(ctx context.Context, s Selection, keys keyspace.Range) (err error) {
	for {
		keys.Revision, err = w.Cluster.Changes(ctx, keys, func(previous, current *keyspace.Record) { w.apply(ctx, s, previous, current) })
		if ctx.Err() != nil {
			return err
		}
		compacted := errors.Is(err, keyspace.ErrCompacted)
		if !compacted {
			w.warn(fmt.Errorf("the watch was interrupted: %w; retrying", err))
		}
		for err != nil {
			if errors.Is(err, rpctypes.ErrPermissionDenied) || errors.Is(err, rpctypes.ErrAuthFailed) || errors.Is(err, rpctypes.ErrUserEmpty) {
				return err
			}
			if err := sleep.For(ctx, watchRetry); err != nil {
				return err
			}
			err = w.resume(ctx, s, &keys, compacted)
		}
	}
}

// resume checks that the cluster answers. If the revision of keys is gone, it catches up with the newest one.
func (w *Watch) resume(ctx context.Context, s Selection, keys *keyspace.Range, compacted bool) error {
	newest, err := w.Cluster.Revision(ctx, *keys)
	if err != nil {
		return err
	}
	if !compacted && newest >= keys.Revision {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.Resumed()
		return nil
	}
	w.warn(fmt.Errorf("the changes after revision %d are unavailable because of a compaction or a restore; showing the objects that differ now", keys.Revision))
	now := *keys
	now.Revision = newest
	if err = w.relist(ctx, s, now); err == nil {
		*keys = now
	}
	return err
}

// relist reports how a range of keys differs from what has been reported.
func (w *Watch) relist(ctx context.Context, s Selection, keys keyspace.Range) error {
	w.mu.Lock()
	gone := maps.Clone(w.listed)
	w.mu.Unlock()
	_, err := w.Cluster.Each(ctx, keys, func(rec *keyspace.Record) error {
		delete(gone, string(rec.Key))
		w.apply(ctx, s, nil, rec)
		return nil
	})
	if err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(gone)) {
		if keys.Contains([]byte(key)) {
			w.apply(ctx, s, nil, &keyspace.Record{Key: []byte(key), ModRevision: keys.Revision, Deleted: true})
		}
	}
	return nil
}

func (w *Watch) warn(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.Warn(err)
}

// apply reports the change of a key if the query selects the object before or after it.
func (w *Watch) apply(ctx context.Context, s Selection, previous, current *keyspace.Record) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if current.Deleted && previous != nil {
		current.Value = previous.Value
	}
	item, ok := w.Reader.Item(ctx, current)
	if !ok || !s.selects(item) || ctx.Err() != nil {
		return
	}
	event, err := w.track(item)
	switch {
	case err != nil:
		w.Warn(err)
	case event == "":
	case current.Deleted && previous == nil:
		w.Warn(fmt.Errorf("%s was deleted; its last value is unavailable", item.shownKey()))
	default:
		if err := w.Changed(event, item); err != nil {
			w.stop(err)
		}
	}
}

// track updates the list with an object, and returns the type of the event, or "".
func (w *Watch) track(i *Item) (event string, err error) {
	revision, listed := w.listed[string(i.Record.Key)]
	matches := false
	if !i.Deleted {
		matches, err = w.Query.matches(i, w.decoder)
	}
	switch {
	case err != nil, !matches && !listed, matches && revision == i.ModRevision:
		return "", err
	case !matches:
		delete(w.listed, string(i.Record.Key))
		return watchDeleted, nil
	}
	w.Listed(i)
	if listed {
		return WatchModified, nil
	}
	return WatchAdded, nil
}
