package changelog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Trimmed describes the part of a log that is no longer needed.
type Trimmed struct {
	ClusterID string `json:"clusterID"`
	UpTo      int64  `json:"upToRevision"`
	Objects   int    `json:"objects"`
	Bytes     int64  `json:"storedBytes"`
	Locked    int    `json:"lockedObjects"` // that cannot be deleted yet
	Deleted   bool   `json:"deleted"`
}

// TrimOptions says which part of a log is deleted.
type TrimOptions struct {
	UpTo       int64         // the revision of a base; segments that end before it are deleted, unless they overlap a kept one
	Lineages   []string      // to which the segments must belong
	StaleAfter time.Duration // age from which data without a manifest is a leftover
	Now        time.Time     // by the clock of the store
	DryRun     bool
}

// Trim deletes the beginning of the log of a cluster, and what killed archivers have left behind. Each manifest
// is deleted before its data, so no manifest remains without data.
func Trim(ctx context.Context, repo store.Store, clusterID string, objects []store.Object, opts TrimOptions) (*Trimmed, error) {
	t := &Trimmed{ClusterID: clusterID, UpTo: opts.UpTo}
	log := &Log{Repository: repo, ClusterID: clusterID}
	arrived := make(map[string]time.Time, len(objects))
	for _, o := range objects {
		arrived[o.Key] = o.Modified
	}
	spans := spansOf(clusterID, objects)
	needed := firstNeeded(spans, opts.UpTo)
	spans = slices.DeleteFunc(spans, func(s *span) bool {
		first, found := needed[s.tag]
		return found && s.listed && s.last >= first
	})
	toDelete, locked := make([]bool, len(spans)), make([]bool, len(spans))
	err := store.Each(len(spans), func(i int) (err error) {
		s := spans[i]
		toDelete[i], err = log.isToDelete(ctx, s, arrived, opts)
		if err != nil || !toDelete[i] {
			return err
		}
		lock, err := repo.Locked(ctx, s.keys[len(s.keys)-1])
		locked[i] = lock.Active(opts.Now) || errors.Is(err, store.ErrProtected)
		if !locked[i] && err != nil && !errors.Is(err, store.ErrNotExist) {
			return fmt.Errorf("prune the change log: %w", err)
		}
		return nil
	})
	if err != nil {
		return t, err
	}
	var unlocked []*span
	for i, s := range spans {
		switch {
		case locked[i]:
			t.Locked += len(s.keys)
		case toDelete[i]:
			unlocked = append(unlocked, s)
		}
	}
	if err := t.remove(ctx, repo, unlocked, opts.DryRun); err != nil {
		return t, err
	}
	t.Deleted = !opts.DryRun && t.Objects > 0
	if t.Deleted {
		RecordPruned(ctx, repo, clusterID, opts.UpTo, opts.Lineages...)
	}
	return t, nil
}

// remove deletes segments and packs, and counts their objects.
func (t *Trimmed) remove(ctx context.Context, repo store.Store, spans []*span, dryRun bool) (err error) {
	objects := make([][]string, len(spans))
	for i, s := range spans {
		objects[i] = s.keys
	}
	done := make([]store.Deletion, len(spans))
	if !dryRun {
		done, err = store.DeleteAll(ctx, repo, objects)
	}
	for i, s := range spans {
		switch {
		case errors.Is(done[i].Err, store.ErrProtected):
			t.Locked += len(s.keys)
		case dryRun, done[i].Begun:
			t.Objects += len(s.keys)
			t.Bytes += s.bytes
		}
	}
	if err != nil {
		return fmt.Errorf("delete a log segment: %w", err)
	}
	return nil
}

// firstNeeded returns the revision from which the log must stay, for the tag of each lineage that reaches a base. A restore compares the
// segment with the last change of the base with the base itself, and with all segments that overlap it.
func firstNeeded(spans []*span, base int64) map[string]int64 {
	needed := make(map[string]int64)
	for _, s := range spans {
		if first, found := needed[s.tag]; s.listed && s.last >= base && (!found || s.first < first) {
			needed[s.tag] = s.first
		}
	}
	return needed
}

// isToDelete reports whether a leftover, or a segment or a pack from before the needed log, can be deleted. An unreadable one stays.
func (l *Log) isToDelete(ctx context.Context, s *span, arrived map[string]time.Time, opts TrimOptions) (bool, error) {
	if !s.listed {
		for _, key := range s.keys {
			if !store.IsOlder(arrived[key], opts.Now, opts.StaleAfter) {
				return false, nil
			}
		}
		_, err := l.Repository.Stat(ctx, s.key()) // the listing may lack it
		return errors.Is(err, store.ErrNotExist), ctx.Err()
	}
	segments, err := l.readSpan(ctx, s)
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	return err == nil && !slices.ContainsFunc(segments, func(m *Manifest) bool { return !slices.Contains(opts.Lineages, m.Lineage) }), nil
}

// HasPartUpTo reports whether a listing contains a segment that Trim could delete up to a revision.
func HasPartUpTo(clusterID string, objects []store.Object, revision int64) bool {
	return slices.ContainsFunc(spansOf(clusterID, objects), func(s *span) bool { return s.last < revision })
}
