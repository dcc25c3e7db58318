package setup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

const (
	noPruneHint  = "if these credentials are meant not to delete, or only to write, add --no-prune; another machine must then prune"
	unlockedHint = "these credentials cannot read object locks; if you do not lock backups, add --s3-assume-unlocked"
)

// A StoreError means that the store does not permit what the job needs.
type StoreError struct {
	error
	URL    string // of the store
	Checks []repository.Check
}

func (e *StoreError) Unwrap() error { return e.error }

// IsDenied reports whether the credentials are the cause.
func (e *StoreError) IsDenied() bool {
	return slices.ContainsFunc(e.Checks, func(c repository.Check) bool { return c.Result == repository.ResultBad && isDenied(c) })
}

func isDenied(c repository.Check) bool { return strings.Contains(c.Detail, store.ErrDenied.Error()) }

// ProbeStore lists the repository, and adds the default settings that fit it. For a job that may only write, it counts as empty.
func (p *Plan) ProbeStore(ctx context.Context, repo store.Store) (err error) {
	p.store = repo
	p.listing, err = repository.ReadListing(ctx, repo, "")
	switch {
	case err == nil:
	case !store.MayLackPermission(err) || !store.IsRemote(p.URL):
		return err
	case !p.neverPrunes():
		return hint.Append(err, noPruneHint)
	default:
		p.listing, p.cannotList, p.CannotRead = repository.NewListing(repo, nil), true, true
		p.AddUnproven("that this is the right prefix, and that it has no backups for another key, because these credentials may not list it")
	}
	p.Settings.setDefault("compress", "zstd")
	p.pinStore()
	p.addDefaultRules()
	return nil
}

// Listing returns the repository as ProbeStore has found it.
func (p *Plan) Listing() *repository.Listing { return p.listing }

// pinStore makes the endpoint and the region settings of the repository, so that it means this store in every shell.
func (p *Plan) pinStore() {
	access, flag := store.AccessOf(p.store), "s3-endpoint"
	if !IsSameKind(p.URL, "s3://") {
		flag = "azure-endpoint"
	}
	if access.Endpoint != "" {
		p.Settings.setDefault(flag, access.Endpoint)
	}
	if access.Region != "" {
		p.Settings.setDefault("s3-region", access.Region)
	}
}

// Prepare proves that the store permits what the job needs, and creates the key if the plan has a new one.
func (p *Plan) Prepare(ctx context.Context, now func() time.Time) error {
	if err := p.checkStore(ctx, now); err != nil || !p.CreatesKey {
		return err
	}
	if err := p.claimKey(ctx); err != nil {
		return err
	}
	return p.createKey() // a key may exist even after an error, so its claim stays
}

func (p *Plan) checkStore(ctx context.Context, now func() time.Time) error {
	checks, err := repository.CheckStore(ctx, p.store, now)
	switch {
	case err == nil:
	case !errors.Is(err, repository.ErrStoreLacks):
		return err
	case !p.neverPrunes() && lacksOnlyLocks(checks):
		return &StoreError{hint.Append(err, unlockedHint), p.store.URL(), checks}
	case slices.ContainsFunc(checks, preventsSaving):
		return &StoreError{err, p.store.URL(), checks}
	case !p.neverPrunes() && slices.ContainsFunc(checks, preventsPruning):
		return &StoreError{hint.Append(err, noPruneHint), p.store.URL(), checks}
	}
	for _, c := range checks {
		switch {
		case c.Result == repository.ResultOK:
		case c.Name == "get", c.Name == "list":
			p.CannotRead = true
		case c.Name == "delete" && c.Result == repository.ResultBad:
			p.CannotDelete = true
			p.remarks.Note("these credentials may not delete, so two test objects stay in %s until it is pruned", p.store.URL())
		case c.Name == "abort" && !p.neverPrunes():
			p.remarks.Warn("these credentials may not abort an upload, so the parts of a failed one stay in the bucket, as do those of this test. " +
				"Backups and pruning work. To remove such parts, allow s3:AbortMultipartUpload, or add a lifecycle rule for incomplete uploads")
		case c.Name == "abort":
			p.remarks.Note("these credentials may not abort an upload, so the parts of a failed one stay until the repository is pruned")
		case c.Result == repository.ResultSkipped && !p.CannotRead:
			p.remarks.Note("%s: %s", c.Name, c.Detail)
		}
	}
	return nil
}

// preventsSaving reports whether a step has failed for another reason than a permission that a save can do without.
func preventsSaving(c repository.Check) bool {
	isWrite := c.Name == "put" || c.Name == "multipart"
	return c.Result == repository.ResultBad && (isWrite || !isDenied(c))
}

// preventsPruning reports whether a step has failed that is needed to delete old backups.
func preventsPruning(c repository.Check) bool {
	return c.Result == repository.ResultBad && c.Name != "abort"
}

// lacksOnlyLocks reports whether pruning would work if it did not ask for the locks of the backups.
func lacksOnlyLocks(checks []repository.Check) bool {
	failed := slices.DeleteFunc(slices.Clone(checks), func(c repository.Check) bool { return !preventsPruning(c) })
	return len(failed) == 1 && strings.Contains(failed[0].Detail, "--s3-assume-unlocked")
}

// ExpectBackup returns a function that fails unless the repository has got a backup, or a record of an unchanged cluster, since this call.
func (p *Plan) ExpectBackup(ctx context.Context) (confirm func(context.Context) error, err error) {
	before, err := repository.ReadListing(ctx, p.store, "")
	if err != nil {
		return nil, err
	}
	known := slices.Concat(before.Manifests, before.Seen)
	return func(ctx context.Context) error {
		after, err := repository.ReadListing(ctx, p.store, "")
		if err != nil {
			return err
		}
		for _, o := range slices.Concat(after.Manifests, after.Seen) {
			if !slices.ContainsFunc(known, func(old repository.Object) bool { return old.Base == o.Base && old.At.Equal(o.At) }) {
				return nil
			}
		}
		return fmt.Errorf("it has stored no backup in %s", p.URL)
	}, nil
}

// RestoreNeeds returns what a restore on another machine needs, and the directory of the settings lacks. files are those
// that the variables of the job name. It returns nil before ProbeStore.
func (p *Plan) RestoreNeeds(files ...string) (needs []string) {
	if p.store == nil {
		return nil
	}
	access := store.AccessOf(p.store)
	switch {
	case p.CannotRead:
		needs = append(needs, "credentials that may read")
	case store.IsRemote(p.URL) && !access.Origin.InVariables:
		needs = append(needs, "credentials, which here come from "+access.Origin.Name)
	}
	files = append(slices.Clone(files), access.CAFile)
	for setting, prefix := range map[string]string{"identity": "", "trust": "", "s3-sse": "c:", "s3-proxy": "file:"} {
		for _, value := range p.Settings[setting] {
			files = append(files, strings.TrimPrefix(value, prefix))
		}
	}
	slices.Sort(files)
	for _, file := range slices.Compact(files) {
		if filepath.IsAbs(file) && !strings.HasPrefix(file, p.directory()+string(filepath.Separator)) {
			needs = append(needs, file)
		}
	}
	return needs
}

func (p *Plan) directory() string { return filepath.Dir(p.KeyFile) }
