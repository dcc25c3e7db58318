package repository

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// ReadPeaks is like ReadContents, but only guarantees the first backup of each cluster, and the backup or window with its highest
// revision. For a cluster with one history, it reads a few manifests. It returns what it could read, also with an error.
func ReadPeaks(ctx context.Context, repo store.Store) (*Contents, error) {
	c := &Contents{}
	l, err := readIndexed(ctx, repo, "")
	if err != nil {
		return c, err
	}
	l.Brief = true
	for _, cluster := range l.Clusters() {
		err = errors.Join(err, c.addPeak(ctx, l, cluster))
	}
	return c, err
}

// addPeak adds the backups and windows of one cluster for ReadPeaks.
func (c *Contents) addPeak(ctx context.Context, l *Listing, cluster string) error {
	newest, err := l.Of(cluster).Newest(ctx, FirstBatch, func([]*Backup) bool { return true })
	if err != nil && !errors.Is(err, store.ErrDenied) { // older backups may belong to this user
		return err
	}
	v := l.View(cluster, newest)
	err = v.Load(ctx, func() timeline.Need { return v.Timeline.NeedForPeak() })
	windows, logErr := v.loadWindows(ctx, timeline.Restorable)
	if logErr != nil {
		logErr = fmt.Errorf("find what the change log can restore: %w", logErr)
	}
	c.Backups = append(c.Backups, v.all...)
	c.Windows = append(c.Windows, v.logs.Describe(windows...)...)
	return errors.Join(err, logErr)
}
