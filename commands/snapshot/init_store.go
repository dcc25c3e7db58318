package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

const noPruneHint = "if these credentials are meant not to delete, or only to write, add --no-prune; another machine must then prune"

// listStore lists the repository. For a job that may only write, the listing stays empty.
func (s *setup) listStore(ctx context.Context) (err error) {
	s.listing, err = repository.ReadListing(ctx, s.store, "")
	switch {
	case !store.MayLackPermission(err) || !store.IsRemote(s.repository.URL) || s.keepsSettings:
		return err
	case !s.neverPrunes():
		return hint.Append(err, noPruneHint)
	}
	s.listing, s.cannotList, s.cannotRead = repository.NewListing(s.store, nil), true, true
	s.addUnproven("that this is the right prefix, and that it has no backups for another key, because these credentials may not list it")
	return nil
}

// pinStore makes the endpoint and the region settings of the repository, so that it means this store in every shell.
func (s *setup) pinStore() {
	access := store.AccessOf(s.store)
	if access.Endpoint != "" {
		s.setDefault(settings.EndpointFlag(s.repository.URL), access.Endpoint)
	}
	if access.Region != "" {
		s.setDefault("s3-region", access.Region)
	}
}

// checkStore proves that the store permits what the job needs.
func (s *setup) checkStore(ctx context.Context) error {
	checks, err := repository.CheckStore(ctx, s.store, s.a.Now)
	switch {
	case err == nil:
	case !errors.Is(err, repository.ErrStoreLacks):
		return sources.StoreKind(err)
	case slices.ContainsFunc(checks, preventsSaving):
		return s.refuseStore(checks, err)
	case !s.neverPrunes() && slices.ContainsFunc(checks, preventsPruning):
		return s.refuseStore(checks, hint.Append(err, noPruneHint))
	}
	for _, c := range checks {
		switch {
		case c.Result == repository.ResultOK:
		case c.Name == "get", c.Name == "list":
			s.cannotRead = true
		case c.Name == "delete" && c.Result == repository.ResultBad:
			s.cannotDelete = true
			s.a.Note("these credentials may not delete, so two test objects stay in %s until it is pruned", s.store.URL())
		case c.Name == "abort" && !s.neverPrunes():
			s.a.Warn("these credentials may not abort an upload, so the parts of a failed one stay in the bucket, as do those of this test. " +
				"Backups and pruning work. To remove such parts, allow s3:AbortMultipartUpload, or add a lifecycle rule for incomplete uploads")
		case c.Name == "abort":
			s.a.Note("these credentials may not abort an upload, so the parts of a failed one stay until the repository is pruned")
		case c.Result == repository.ResultSkipped && !s.cannotRead:
			s.a.Note("%s: %s", c.Name, c.Detail)
		}
	}
	return nil
}

// preventsSaving reports whether a step has failed for another reason than a permission that a save can do without.
func preventsSaving(c repository.Check) bool {
	isWrite := c.Name == "put" || c.Name == "multipart"
	return c.Result == repository.ResultBad && (isWrite || !strings.Contains(c.Detail, store.ErrDenied.Error()))
}

// preventsPruning reports whether a step has failed that is needed to delete old backups.
func preventsPruning(c repository.Check) bool {
	return c.Result == repository.ResultBad && c.Name != "abort"
}

// refuseStore reports a failed check of the store. If the first write has failed, the other steps only show its consequences.
func (s *setup) refuseStore(checks []repository.Check, err error) error {
	url, put := s.store.URL(), checks[0]
	if put.Result != repository.ResultBad || s.a.Format != output.Simple {
		return errors.Join(s.a.Print(checkStoreResult(url, checks)), cli.Verdict(err))
	}
	_, cause, _ := strings.Cut(put.Detail, ": ") // after the name of the test object
	err = fmt.Errorf("cannot write to %s: %s", url, cmp.Or(cause, put.Detail))
	if !store.IsRemote(url) && os.Geteuid() > 0 {
		err = hint.With(err, "if only root may write there, run the command with sudo")
	}
	return cli.Verdict(err)
}

// restoreNeeds returns what a restore on another machine needs, and the directory of the settings lacks.
func (s *setup) restoreNeeds() (needs []string) {
	if s.keepsSettings { // the store was not asked
		return nil
	}
	access := store.AccessOf(s.store)
	switch {
	case s.cannotRead:
		needs = append(needs, "credentials that may read")
	case store.IsRemote(s.repository.URL) && !access.Origin.InVariables:
		needs = append(needs, "credentials, which here come from "+access.Origin.Name)
	}
	files := []string{access.CAFile, s.variables.Values["SSL_CERT_FILE"]}
	for setting, prefix := range map[string]string{"identity": "", "trust": "", "s3-sse": "c:", "s3-proxy": "file:"} {
		for _, value := range s.repository.Settings[setting].Values {
			files = append(files, strings.TrimPrefix(value, prefix))
		}
	}
	slices.Sort(files)
	for _, file := range slices.Compact(files) {
		if filepath.IsAbs(file) && !strings.HasPrefix(file, s.folder+string(filepath.Separator)) {
			needs = append(needs, file)
		}
	}
	return needs
}
