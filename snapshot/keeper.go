package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// keeper saves one backup in a repository.
type keeper struct {
	repo      store.Store
	opts      SaveOptions
	endpoints []string // those of the cluster
	run       *repository.Run
	warnings  []string
	notes     []string
	at        *candidate // member that served the snapshot, or was found unchanged
	cleaned   []retention.Leftover
	listing   *repository.Listing       // before the save, nil if the listing failed
	logs      map[string][]store.Object // by cluster, listed before the snapshot and never again
	clusters  []string                  // that had backups before the snapshot
	earlier   earlier
	again     bool // clean up again after the save: the last request of a recently killed run may still take effect
}

// clean removes leftovers of dead runs. A failure is only a warning, unless the store
// cannot be reached.
func (k *keeper) clean(ctx context.Context) error {
	l, err := repository.ReadListing(ctx, k.repo, "")
	if err == nil {
		k.listing = l
		var cleaned []retention.Leftover
		cleaned, k.again, err = retention.Clean(ctx, l, retention.CleanOptions{Runs: k.opts.Runs, StaleAfter: k.opts.StaleAfter, Now: k.opts.Now})
		k.cleaned = append(k.cleaned, cleaned...)
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, store.ErrUnreachable), errors.Is(err, store.ErrNoBucket):
		return err
	case errors.Is(err, store.ErrDenied) && len(k.cleaned) == 0: // the credentials may only permit writing
		k.notes = append(k.notes, "leftovers of killed runs are not removed: "+err.Error())
	case err != nil:
		k.warn(err)
	}
	return nil
}

func (k *keeper) warn(err error) { k.warnings = append(k.warnings, err.Error()) }

func (k *keeper) sink(ctx context.Context) sink {
	s := sink{put: func(ctx context.Context, m *repository.Manifest, r io.Reader, size int64) error {
		_, err := k.repo.Put(ctx, m.ClusterID+"/"+m.Data, r, k.opts.putOptions(m, size))
		return err
	}}
	s.admit = k.checkClearText
	s.begin = func(ctx context.Context, c *candidate, m *repository.Manifest) { m.Continues = k.readClaims(ctx, c) }
	s.stored = func(ctx context.Context, c *candidate, m *repository.Manifest) { k.earlier = k.readEarlier(ctx, c, m) }
	if k.opts.SkipUnchanged && !k.opts.Include.isSet() { // the stored files are encrypted, so they cannot be compared
		s.skip = func(c *candidate) *repository.Manifest { return k.unchanged(ctx, c) }
	}
	return s
}

// newest reads the newest backups of a cluster, down to the first good one.
func (k *keeper) newest(ctx context.Context, cluster string) ([]*repository.Backup, error) {
	var l *repository.Listing
	var err error
	if k.listing != nil {
		l, err = k.listing.Recent(ctx, cluster)
	} else {
		l, err = repository.ReadListing(ctx, k.repo, cluster)
	}
	if err != nil {
		return nil, err
	}
	enough := func(all []*repository.Backup) bool {
		_, err := repository.NewestGood(all, false)
		return err == nil
	}
	all, err := l.Newest(ctx, repository.LeastBatch, enough)
	storeHasAnswered := err == nil || errors.Is(err, store.ErrDenied)
	sawOnlyRecent := k.listing != nil
	if storeHasAnswered && sawOnlyRecent && !enough(all) { // the good one may be older
		l, err = repository.ReadListing(ctx, k.repo, cluster)
		if err == nil {
			all, err = l.Newest(ctx, repository.LeastBatch, enough)
		}
	}
	if err == nil {
		all = k.addHiddenByClock(ctx, cluster, all)
	}
	return all, err
}

// addHiddenByClock completes the backups with the newest names, if one of them is sorted into the future. Each later writer that
// could read has then sorted its backup after that one, whatever its name is. A save that missed the last of them would be sorted
// before it, and look like a rollback. Only the manifests show which one that is. A failure to read them must not prevent a backup.
func (k *keeper) addHiddenByClock(ctx context.Context, cluster string, byName []*repository.Backup) []*repository.Backup {
	if len(byName) == 0 || !repository.InFuture(byName[len(byName)-1].Order(), k.opts.Now()) {
		return byName
	}
	all := k.readUntil(ctx, cluster, func([]*repository.Backup) bool { return false })
	all = slices.DeleteFunc(all, func(b *repository.Backup) bool {
		isRead := slices.ContainsFunc(byName, func(read *repository.Backup) bool { return read.Name == b.Name })
		return isRead || b.Order().Before(byName[0].Order())
	})
	all = append(all, byName...)
	repository.SortByAge(all)
	return all
}

// unchanged returns the manifest of the newest good backup if the member has applied no log
// entry since, else nil. The revision alone is not enough: users, roles, leases and members
// change without a new revision.
func (k *keeper) unchanged(ctx context.Context, c *candidate) *repository.Manifest {
	if !c.isReliable() {
		return nil
	}
	all, err := k.newest(ctx, output.ID(c.status.Header.GetClusterId()))
	if err != nil {
		return nil
	}
	newest, err := repository.Latest(all, false)
	if err != nil || newest.Unread() != "" || !k.serves(newest) {
		return nil
	}
	hasSameRevision := newest.EarliestRevision() == c.revision && newest.LatestRevision() == c.revision
	if !hasSameRevision || !c.isStillAt(ctx, position{index: newest.AppliedIndex, term: newest.RaftTerm}) {
		return nil
	}
	// Two clusters that were set up by one script can have the same log index. The content
	// of an encrypted backup cannot be compared, so its host and endpoint must match.
	found, _ := c.askMember(ctx, k.repo, newest)
	hasSameOrigin := newest.Writer.Host == k.opts.Host && newest.Endpoint == c.endpoint
	if found == another || (found == unproven && !hasSameOrigin) {
		return nil
	}
	k.at = c
	return &newest.Manifest
}

// serves reports whether an earlier backup has the labels, marks, recipients and signature
// that this run requests. Locks do not matter, because they can be added later.
func (k *keeper) serves(b *repository.Backup) bool {
	for key, value := range k.opts.Labels {
		if have, ok := b.Labels[key]; !ok || have != value {
			return false
		}
	}
	for _, lineage := range k.opts.Supersede {
		if !slices.Contains(b.Supersedes, lineage) {
			return false
		}
	}
	if k.opts.Queue != nil {
		keys := b.Facts().Keys
		isQueue := keys != nil && keys.KeyStats != nil && keys.KeyStats.Queue
		if isQueue != *k.opts.Queue {
			return false
		}
	}
	lacksKeep := k.opts.Keep && !b.Keep
	isOnlyATest := b.Labels[timeline.TestLabel] != k.opts.Labels[timeline.TestLabel] // the next prune may delete it
	lacksSignature := repository.IsSigning(k.repo) && !b.IsSigned()
	mayBeRepaired := b.Destroyed() != nil // by another member, or without a write
	return !mayBeRepaired && !isOnlyATest && !lacksKeep && !lacksSignature && slices.Equal(b.Recipients, k.opts.RecipientNames())
}

// extendLock locks an earlier backup for as long as this run would lock a new one.
func (k *keeper) extendLock(ctx context.Context, m *repository.Manifest) error {
	if k.opts.Lock == (store.Lock{}) {
		return nil
	}
	for _, key := range objectsOf(k.repo, m) {
		missing := k.opts.Lock
		have, err := k.repo.Locked(ctx, key)
		if err == nil {
			missing.LegalHold = missing.LegalHold && !have.LegalHold
			if !have.Until.Before(missing.Until) {
				missing.Until = time.Time{}
			}
		}
		if missing == (store.Lock{}) {
			continue
		}
		if err := k.repo.SetLock(ctx, key, missing); err != nil {
			return fmt.Errorf("nothing has changed since backup %s, but it could not be locked: %w", m.Name, err)
		}
	}
	return nil
}

// recordSeen writes an "unchanged" record.
func (k *keeper) recordSeen(ctx context.Context, m *repository.Manifest) error {
	now := k.opts.Now()
	name := repository.BaseName(now, k.at.status.Header.GetMemberId(), k.run.ID) + repository.SeenSuffix
	record := repository.Seen{At: now.UTC().Truncate(time.Second), Backup: m.Name, Revision: m.LatestRevision(), Endpoint: k.at.endpoint}
	if err := repository.WriteRecord(ctx, k.repo, m.ClusterID+"/"+name, record); err != nil {
		return fmt.Errorf("write \"unchanged\" record: %w", err)
	}
	return nil
}

// finish turns stored data into a backup. It examines the file if that was not done during
// the stream, sets the lineage, and writes the manifest and the locks. If a step before the
// locks fails, it deletes the data.
func (k *keeper) finish(ctx context.Context, saved *Saved) error {
	m := saved.Manifest
	err := error(nil)
	if folder, ok := repository.FolderOf(k.repo); ok && k.opts.examineFile {
		err = saved.examine(ctx, folder.Path(m.ClusterID+"/"+m.Data))
	}
	if saved.replaced { // its answers do not describe the snapshot
		k.earlier.answers = nil
		k.earlier.forked = nil
		k.earlier.logged = ""
		k.opts.Apart = nil
	}
	if err == nil {
		saved.logged = k.earlier.logged
		if k.opts.Continues != nil {
			saved.logged = k.opts.Continues(saved.logged)
		}
		saved.lastBase = k.hiddenBase(ctx, m.ClusterID, saved.logged)
		saved.apart = k.contradictingLogs(ctx, m)
		saved.setOrder(k.earlier.backups, k.opts.Now())
		saved.noteKeyChange(k.earlier.backups, k.opts.SecretKeys)
		err = saved.setLineage(k.earlier)
	}
	if err == nil {
		previous := saved.previousOf(k.earlier.backups)
		if previous == nil {
			previous = k.inheritedDamage(ctx, saved)
		}
		saved.judgeZeros(previous)
		k.storeFiles(ctx, saved)
		err = repository.WriteRecord(ctx, k.repo, m.ClusterID+"/"+m.Name+repository.ManifestSuffix, m)
	}
	if err == nil {
		err = k.confirmStored(ctx, m)
	}
	if err != nil {
		ctx, cancel := store.ForCleanUp(ctx, undoTimeout)
		defer cancel()
		errs := []error{err}
		for _, key := range slices.Backward(objectsOf(k.repo, m)) {
			errs = append(errs, k.repo.Delete(ctx, key))
		}
		return fmt.Errorf("save snapshot: %w", errors.Join(errs...))
	}
	if k.opts.Lock == (store.Lock{}) {
		return nil
	}
	return LockBackup(ctx, k.repo, m, k.opts.Lock)
}

// LockBackup sets the object lock of all objects of a backup. Its error wraps ErrNotLocked.
func LockBackup(ctx context.Context, repo store.Store, m *repository.Manifest, lock store.Lock) error {
	for _, key := range objectsOf(repo, m) {
		if err := repo.SetLock(ctx, key, lock); err != nil {
			return fmt.Errorf("backup %s is stored, but %w: %w", m.Name, ErrNotLocked, err)
		}
	}
	return nil
}

// objectsOf returns the keys of a backup's objects in the order in which they are stored.
func objectsOf(repo store.Store, m *repository.Manifest) []string {
	keys := repository.StoredKeys(repo, m.ClusterID+"/"+m.Data, m.ClusterID+"/"+m.Name+repository.ManifestSuffix)
	if m.Files != nil {
		keys = slices.Insert(keys, 1, m.FilesKey())
	}
	return keys
}

// ErrNotStored means that an object is missing or incomplete although the store had
// confirmed it.
var ErrNotStored = errors.New("the store confirmed the backup but did not keep it")

// confirmStored checks data and manifest again after the save. Another host may have
// removed the data as a leftover in the meantime, and some stores lose objects that they
// have accepted.
func (k *keeper) confirmStored(ctx context.Context, m *repository.Manifest) error {
	err := confirmStored(ctx, k.repo, objectsOf(k.repo, m), m.StoredBytes)
	if errors.Is(err, store.ErrDenied) { // the credentials may only permit writing
		k.notes = append(k.notes, "cannot check whether the backup was stored: "+err.Error())
		return nil
	}
	return err
}

// confirmStored checks that the objects of a backup exist. The first one is the data and
// must have that size in bytes.
func confirmStored(ctx context.Context, repo store.Store, keys []string, size int64) error {
	for i, key := range keys {
		object, err := repo.Stat(ctx, key)
		if errors.Is(err, store.ErrNotExist) {
			if err = repository.ConfirmAbsent(ctx, repo, []string{key}, true)[key]; err == nil {
				object, err = repo.Stat(ctx, key)
			}
		}
		switch {
		case errors.Is(err, store.ErrNotExist):
			return fmt.Errorf("%w: %s is missing", ErrNotStored, key)
		case err != nil:
			return fmt.Errorf("check the stored backup: %w", err)
		case i == 0 && object.Size != size:
			return fmt.Errorf("%w: %s has %d bytes instead of %d", ErrNotStored, key, object.Size, size)
		}
	}
	return nil
}

const undoTimeout = 30 * time.Second
