package store

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
)

// maxBatch is the number of objects that S3 deletes in one request.
const maxBatch = 1000

// batchDeleter is a Store that can delete several objects in one request.
type batchDeleter interface {
	// deleteBatch returns the keys whose deletion the store has confirmed. Delete finds the reason for the others.
	deleteBatch(ctx context.Context, keys []string) (gone map[string]bool)
}

// Deletion is what has happened to a group of objects.
type Deletion struct {
	Begun bool   // the first object is gone
	Left  string // the first object that remains after that
	Err   error  // why an object remains; nil if all are gone, or if the group was not reached
}

// DeleteAll deletes groups of objects, in batches if the store can do that. The first object of a group is deleted before
// the others, and they stay if it does. DeleteAll continues after ErrProtected. It stops at any other error, and returns it.
// So without batches, the groups are begun one by one. A remote store then gets the requests for the other objects side by side.
func DeleteAll(ctx context.Context, s Store, groups [][]string) ([]Deletion, error) {
	done := make([]Deletion, len(groups))
	batches, _ := unwrapped(s).(batchDeleter)
	step := 1
	if batches != nil || TraitsOf(s).Remote {
		step = maxBatch
	}
	d := &deleter{store: s, batches: batches}
	for from := 0; from < len(groups) && d.err == nil; from += step {
		to := min(from+step, len(groups))
		d.deleteGroups(ctx, groups[from:to], done[from:to])
	}
	return done, d.err
}

type deleter struct {
	store   Store
	batches batchDeleter    // nil if the store has none
	gone    map[string]bool // by the last batches

	mu  sync.Mutex
	err error // the first one that is not ErrProtected
}

func (d *deleter) deleteGroups(ctx context.Context, groups [][]string, done []Deletion) {
	var firsts, others []string
	for _, group := range groups {
		firsts = append(firsts, group[0])
	}
	d.tryBatches(ctx, firsts)
	for i, group := range groups {
		if d.err == nil || d.gone[group[0]] {
			done[i].Err = d.delete(ctx, group[0])
			done[i].Begun = done[i].Err == nil
		}
		if done[i].Begun {
			others = append(others, group[1:]...)
		}
	}
	d.tryBatches(ctx, others)
	_ = Each(len(groups), func(i int) error { // the errors are in done
		for _, key := range groups[i][1:] {
			if done[i].Begun && done[i].Err == nil {
				if err := d.delete(ctx, key); err != nil {
					done[i].Left, done[i].Err = key, err
				}
			}
		}
		return nil
	})
}

func (d *deleter) failure() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.err
}

func (d *deleter) tryBatches(ctx context.Context, keys []string) {
	d.gone = map[string]bool{}
	if d.batches == nil || len(keys) < 2 {
		return
	}
	for batch := range slices.Chunk(keys, maxBatch) {
		for key := range d.batches.deleteBatch(ctx, batch) {
			d.gone[key] = true
		}
	}
}

// delete deletes an object unless a batch has done that. After a failure it sends no request, because each can take minutes.
func (d *deleter) delete(ctx context.Context, key string) error {
	if d.gone[key] {
		return nil
	}
	if err := d.failure(); err != nil {
		return err
	}
	err := d.store.Delete(ctx, key)
	if !errors.Is(err, ErrProtected) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.err = cmp.Or(d.err, err)
	}
	return err
}

// versioner is a Store that may keep deleted objects as old versions.
type versioner interface {
	versionAdvice(ctx context.Context) string
}

// VersionAdvice says that deleting frees no space in a store that keeps old versions, and what does. Otherwise it returns "".
func VersionAdvice(ctx context.Context, s Store) string {
	if v, ok := unwrapped(s).(versioner); ok {
		return v.versionAdvice(ctx)
	}
	return ""
}
