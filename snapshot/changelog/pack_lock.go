package changelog

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

// lockOf returns the longest active lock of some segments, and whether they must stay unmerged. They stay after an error, too.
func (l *Log) lockOf(ctx context.Context, segments []*Manifest, now time.Time) (longest store.Lock, stays bool, err error) {
	for i, m := range segments {
		// The last segment of a run is locked the longest. If locks are in use, somebody may have added a legal hold to another one.
		if !l.CanLock && i > 0 && i < len(segments)-1 && segments[i+1].Writer.Run == m.Writer.Run {
			continue
		}
		lock, err := l.Repository.Locked(ctx, m.DataKey())
		switch {
		case errors.Is(err, store.ErrNotExist):
		case errors.Is(err, store.ErrProtected):
			return store.Lock{}, true, nil
		case err != nil, lock.LegalHold, lock.Active(now) && !l.CanLock:
			return store.Lock{}, true, err
		case lock.Active(now):
			longest.Until = Later(longest.Until, lock.Until)
		}
	}
	return longest, false, nil
}

// lockPack locks all objects of a pack. It does nothing for the zero lock.
func (l *Log) lockPack(ctx context.Context, key string, lock store.Lock) error {
	if lock.Until.IsZero() {
		return nil
	}
	keys := []string{key, key + manifestSuffix}
	signatures, err := l.Repository.List(ctx, key+manifestSuffix+".")
	for _, o := range signatures {
		keys = append(keys, o.Key)
	}
	for _, key := range keys {
		if err == nil {
			err = l.Repository.SetLock(ctx, key, lock)
		}
	}
	if err != nil {
		return fmt.Errorf("lock the merged log segments %s: %w", path.Base(key), err)
	}
	return nil
}
