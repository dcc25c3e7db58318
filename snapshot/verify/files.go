package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// filesCheck is the name of the check of the included files.
const filesCheck = "files"

// checkFiles checks the files that were saved with a backup, and returns those that it could decrypt.
func (v verifier) checkFiles(ctx context.Context, s subject, opts Options) ([]bundle.File, error) {
	if s.manifest == nil || s.manifest.Files == nil {
		return nil, nil
	}
	start, identities := opts.Now(), opts.Identities
	if opts.Level == repository.LevelStored {
		identities = nil
	}
	files, err := s.files(ctx, identities)
	took := opts.Now().Sub(start)
	detail := output.Count(bundle.Count(files), "file")
	switch {
	case errors.Is(err, codec.ErrNoIdentity):
		detail = output.Bytes(s.manifest.Files.StoredBytes)
	case errors.Is(err, repository.ErrFilesDamaged):
		v.add(filesCheck, repository.ResultBad, err.Error(), took)
		return nil, nil
	case err != nil:
		return nil, err
	}
	detail += ", SHA-256 matches the manifest"
	if n := s.manifest.Files.Omitted; n > 0 {
		detail += fmt.Sprintf("; the save could not read %s", output.Count(n, "path"))
	}
	v.add(filesCheck, repository.ResultOK, detail, took)
	return files, nil
}

// OnlyFilesDamaged reports whether the included files of a backup are damaged, but its snapshot is not.
func OnlyFilesDamaged(v *repository.Verification) bool {
	return v.Result == repository.ResultBad && !slices.ContainsFunc(v.Checks, func(c repository.Check) bool {
		return c.Result == repository.ResultBad && c.Name != filesCheck
	})
}
