package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// readListing lists a repository for deleting. It omits the storage classes of the data: a backup in an archive
// cannot be restored at once, but the rules keep and delete it like any other.
func readListing(ctx context.Context, repo store.Store, cluster string) (*repository.Listing, error) {
	l, err := repository.ReadListing(ctx, repo, cluster)
	if err != nil {
		return nil, err
	}
	l.Brief = true
	for key, o := range l.Data {
		o.Class = ""
		l.Data[key] = o
	}
	return l, nil
}

// respectLocks keeps backups whose data or manifest is locked in the store.
func (p *Pruned) respectLocks(ctx context.Context, repo store.Store, now time.Time) error {
	toDelete := slices.DeleteFunc(slices.Clone(p.Decisions), func(d *Decision) bool { return d.Keep })
	reasons := make([]string, len(toDelete))
	err := store.Each(len(toDelete), func(i int) (err error) {
		b := toDelete[i].Backup
		reasons[i], err = readLocks(ctx, repo, now, b.Key(b.Name+repository.ManifestSuffix), b.Key(b.Data))
		return err
	})
	if err != nil {
		return fmt.Errorf("prune: %w", err)
	}
	for i, reason := range reasons {
		if reason != "" {
			toDelete[i].keepFor(reason)
		}
	}
	return nil
}

// readLocks describes the first active lock of some objects. It returns "" if they are not locked.
func readLocks(ctx context.Context, repo store.Store, now time.Time, keys ...string) (string, error) {
	for _, key := range keys {
		switch lock, err := repo.Locked(ctx, key); {
		case errors.Is(err, store.ErrProtected):
			return protectedReason(err), nil
		case err != nil && !errors.Is(err, store.ErrNotExist):
			return "", err
		case lock.Active(now):
			return lockReason(lock, now), nil
		}
	}
	return "", nil
}

// lockReason describes an active lock. It returns "" if the object is not locked.
func lockReason(lock store.Lock, now time.Time) string {
	switch {
	case lock.LegalHold:
		return "under legal hold"
	case lock.Active(now):
		return "locked until " + lock.Until.UTC().Format(time.RFC3339)
	}
	return ""
}

// protectedReason describes a store.ErrProtected.
func protectedReason(err error) string { return "kept by the store: " + err.Error() }

// delete removes the backups that are not kept. Each manifest is deleted first, so that no
// manifest remains without its data. The run's file lists the other objects, so that the
// next run can finish an interrupted deletion.
func (p *Pruned) delete(ctx context.Context, repo store.Store, runs repository.Runs) error {
	file := repository.RunFile{Repository: repository.PlaceOf(repo)}
	var toDelete []*Decision
	var objects [][]string
	for _, d := range p.Decisions {
		if b := d.Backup; !d.Keep {
			file.Deleting = append(file.Deleting, b.Attached()...)
			toDelete = append(toDelete, d)
			objects = append(objects, append([]string{b.Key(b.Name + repository.ManifestSuffix)}, b.Attached()...))
		}
	}
	if len(toDelete) == 0 {
		return nil
	}
	run, err := runs.Start(repository.NewRun(), file)
	// Pruning is the remedy for a full disk, and a container often has no folder for the file.
	hasNoPlaceForFile := errors.Is(err, syscall.ENOSPC) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
	if err != nil && !hasNoPlaceForFile {
		return fmt.Errorf("prune: %w", err)
	}
	done, err := store.DeleteAll(ctx, repo, objects)
	var incomplete error
	for i, d := range toDelete {
		d.Deleted = done[i].Begun // without its manifest, the rest is a leftover
		switch cause := done[i].Err; {
		case d.Deleted && errors.Is(cause, store.ErrProtected) && done[i].Left != d.Backup.Key(d.Backup.Data):
			// The protection of a later record ends later. Clean then removes it.
		case d.Deleted && cause != nil:
			cause = fmt.Errorf("backup %s was deleted, but some of its files remain: %w", repository.ShortID(d.Backup.Name), cause)
			if errors.Is(cause, store.ErrProtected) {
				p.Notes = append(p.Notes, cause.Error())
			} else if incomplete == nil {
				incomplete = cause
			}
		case errors.Is(cause, store.ErrProtected):
			d.keepFor(protectedReason(cause))
		}
	}
	if err != nil {
		run.Abandon()
		return cmp.Or(incomplete, err)
	}
	run.End()
	return nil
}
