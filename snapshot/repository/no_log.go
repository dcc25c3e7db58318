package repository

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// NoLogError means that a time was selected for a cluster that has no change log. It matches ErrNoLog.
type NoLogError struct {
	At time.Time
	// Before is the last usable backup that was complete at that time, and After the first one that began later.
	// Without a backup before, After is the oldest one. Either can be nil.
	Before, After *Backup
}

func (e *NoLogError) Error() string {
	if e.Before == nil && e.After != nil {
		return fmt.Sprintf("find %s: no good backup is that old, and %v", formatSecond(e.At), ErrNoLog)
	}
	return fmt.Sprintf("find %s: %v", formatSecond(e.At), ErrNoLog)
}

func (e *NoLogError) Unwrap() error { return ErrNoLog }

// Nearest returns the backup that can best replace the time, or nil.
func (e *NoLogError) Nearest() *Backup { return cmp.Or(e.Before, e.After) }

// RequireLog returns a *NoLogError for a time if a cluster has no change log. cluster may be "" for the only one.
func RequireLog(ctx context.Context, repo store.Store, cluster string, at time.Time) error {
	l, err := ReadOneCluster(ctx, repo, cluster)
	if err != nil || len(l.Logs) > 0 {
		return err
	}
	var r route
	q, err := r.readBases(ctx, l, Choice{Name: "latest"}, Moment{Time: at})
	if err != nil {
		return err
	}
	return r.refuseTimeWithoutLog(ctx, q)
}

// refuseTimeWithoutLog returns a *NoLogError, unless the backups cannot be read.
func (r *route) refuseTimeWithoutLog(ctx context.Context, q timeline.Query) error {
	v := r.view
	if q.Named != nil { // only that backup was read
		if err := v.LoadAll(ctx); err != nil {
			return err
		}
	}
	before, after, _ := v.Timeline.Between(q.Time, q.AnyQuorum)
	if before == nil { // the oldest one may have been in progress at that time
		_, after, _ = v.Timeline.Between(time.Time{}, q.AnyQuorum)
	}
	return &NoLogError{At: q.Time, Before: v.Backup(before), After: v.Backup(after)}
}
