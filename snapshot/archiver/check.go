package archiver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// checkRestorable makes a new base due if the end of the log cannot be restored, because objects were deleted or
// damaged. Otherwise, all changes up to the next regular base would be impossible to restore. It returns false if
// the check must wait until the spool is uploaded.
func (a *archiver) checkRestorable(ctx context.Context) (done bool) {
	s := a.state()
	waiting, _ := a.out.waiting()
	if waiting == 0 && !s.Need.Has(plan.EndsLog) && s.due(a.Save.Now()) == 0 {
		a.checkEnd(ctx, s.end.ClusterID, s.end.Lineage, s.archived())
	}
	return waiting == 0
}

// checkEnd is checkRestorable for a log that was uploaded up to a revision.
func (a *archiver) checkEnd(ctx context.Context, cluster, lineage string, end int64) {
	base, _, err := repository.Choose(ctx, a.Repository, repository.Choice{Cluster: cluster, Name: "latest"})
	if err == nil && base.Lineage != lineage {
		a.needBase(plan.OtherLineage)
		return
	}
	if err == nil && !a.checkSignature(ctx, base) {
		return
	}
	var h *changelog.History
	if err == nil {
		h, err = repository.TrustedLog(a.Repository, cluster, lineage).CheckAfter(ctx, base.LatestRevision(), end)
	}
	switch {
	case err == nil:
		size := int64(0)
		a.requireRecipients(base.Recipients)
		for _, m := range h.Segments {
			size += m.StoredBytes
			a.requireRecipients(m.Recipients)
		}
		a.record(logMeasured(size))
		if h.Uncompared { // if they differ, a restore stops there
			a.needBase(plan.Overlap)
		}
	case isUnusable(err), errors.Is(err, repository.ErrNoBackup):
		a.warn("the end of the archive cannot be restored: %v", err)
		a.needBase(plan.Gap)
	case ctx.Err() == nil:
		a.warn("check the archive: %v", err)
	}
}

// handleProblems reports each new problem of the cluster. After an alarm CORRUPT, it makes a new base due, because the last one
// may come from the member with wrong data.
func (a *archiver) handleProblems(now watch.Problems) {
	if now.AuthDenied && !a.problems.AuthDenied {
		a.warn("this user lacks the role root: the next base will fail, and changes of users and roles go unnoticed; grant this role, or restart with another user")
		a.problems.AuthDenied = true
	}
	switch {
	case now.Corrupt && !a.problems.Corrupt:
		a.warn("the cluster has the alarm CORRUPT, so the last base may have wrong data; a new base follows when the alarm is disarmed")
	case !now.Corrupt && a.problems.Corrupt:
		a.needBase(plan.WasCorrupt)
	}
	a.problems.Corrupt = now.Corrupt
}

// checkSignature reports whether readers that trust this run also trust the latest base. Otherwise, it makes a new one due.
func (a *archiver) checkSignature(ctx context.Context, base *repository.Backup) bool {
	key := base.ClusterID + "/" + base.Name + repository.ManifestSuffix
	if !repository.IsSigning(a.Repository) {
		if _, err := a.Repository.Stat(ctx, key+repository.SignatureSuffix); err == nil {
			a.warn("new changes are NOT SIGNED, but the last base is, so --trust refuses them; to sign them, restart with --sign-with")
		}
		return true
	}
	_, err := readAll(ctx, repository.Trusted(a.Repository), key)
	if errors.Is(err, repository.ErrUntrusted) {
		a.needBase(plan.Unsigned)
		return false
	}
	return true
}

// checkRecipients makes a new base due if a recipient of this run could not restore the end of the log. It refuses to
// continue an encrypted end in clear text. base and newest can be nil.
func (a *archiver) checkRecipients(base *repository.Manifest, newest *changelog.Manifest) error {
	var used [][]string
	if base != nil {
		used = append(used, base.Recipients)
	}
	if newest != nil && (base == nil || (newest.Lineage == base.Lineage && newest.Last > base.EarliestRevision())) { // else a restore needs only the base
		used = append(used, newest.Recipients)
	}
	if a.Save.GuardsClearText() && len(slices.Concat(used...)) > 0 {
		return fmt.Errorf("%w: the newest backup or change of this cluster in %s is encrypted", snapshot.ErrClearText, a.Repository.URL())
	}
	for _, recipients := range used {
		a.requireRecipients(recipients)
	}
	return nil
}

// requireRecipients makes a new base due unless the recipients of a base or a segment include those of this run.
func (a *archiver) requireRecipients(recipients []string) {
	if slices.ContainsFunc(a.Save.RecipientNames(), func(name string) bool { return !slices.Contains(recipients, name) }) {
		a.needBase(plan.OtherRecipients)
	}
}

// checkProtection locks the newest segment, because its run may have ended before that. It makes a new base due if the
// latest one could be deleted before new segments. A base without a lock gets a short one, so that a repository without
// object locks fails the run before it stores another base. base and newest can be nil.
func (a *archiver) checkProtection(ctx context.Context, base *repository.Manifest, newest *changelog.Manifest) error {
	if base == nil || a.Protect == nil || a.Protect().Until.IsZero() {
		return nil
	}
	if newest != nil {
		if err := a.out.protectListed(ctx, newest); err != nil {
			return err
		}
	}
	const slack = time.Minute                                                               // the lock of a base is computed before the base begins
	key, now := base.ClusterID+"/"+base.Name+repository.ManifestSuffix, a.Save.Now()        // the manifest is locked last
	needed := a.Protect().Until.Add(max(0, base.CreatedAt.Add(a.BaseEvery).Sub(now)-slack)) // by the last segment before the next base
	lock, err := a.Repository.Locked(ctx, key)
	if err != nil || !lock.Until.Before(needed) { // a user may have the right to set locks, but not to read them
		return nil //nolint:nilerr // the next regular base is locked
	}
	a.needBase(plan.Unlocked)
	if !lock.Until.IsZero() {
		return nil
	}
	return lockError(ctx, "base "+repository.ShortID(base.Name), a.Repository.SetLock(ctx, key, store.Lock{Until: now.Add(time.Minute)}))
}

// lockError names the object whose lock has failed. Unless that can pass, the result ends the run: a retry would store the object again.
func lockError(ctx context.Context, object string, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil, store.IsTransient(err):
		return fmt.Errorf("lock %s: %w", object, err)
	}
	return fmt.Errorf("%s %w: %w", object, snapshot.ErrNotLocked, err)
}

// isUnusable reports whether a part of the log stays unusable, however often it is read.
func isUnusable(err error) bool {
	return changelog.IsDamage(err) || errors.Is(err, changelog.ErrGap) || errors.Is(err, repository.ErrUntrusted)
}
