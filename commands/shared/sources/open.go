package sources

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Open opens the snapshot of a file, an object, a backup or a moment. For a repository, that is its latest backup.
func (f *RepoFlags) Open(ctx context.Context, a *app.App, s *Source, opts repository.OpenOptions) (o *repository.Opened, err error) {
	opts.Identities, err = s.Repo.ReadIdentities(a)
	if err != nil {
		return nil, err
	}
	opts.Signing, err = s.Repo.ReadSigning(a)
	if err != nil {
		return nil, err
	}
	if s.Kind == Moment {
		opts.Moment = s.Moment
	}
	switch {
	case s.Kind == Folder:
		return nil, hint.With(fmt.Errorf("%s: %w: it has neither the member/snap of a data directory nor the backups of a repository", s.Text, repository.ErrNoBackup),
			"name the directory in etcd's --data-dir flag, or a file; to see if other tools have stored snapshots here, run:%s", hint.Command("etcdkit", "snapshot", "list", s.Text))
	case s.Store != nil:
		var leftOut []string
		o, leftOut, err = f.openBackup(ctx, a, s, opts)
		if err != nil {
			err = f.adviseTime(a, s, s.ExplainEmpty(ctx, a, err))
		}
		if len(leftOut) > 0 && lacksMoment(err) {
			err = f.nameLeftOut(a, s, opts.Moment, leftOut, err)
		}
	case s.Single != nil:
		o, err = s.Single.Open(ctx, s.Path, opts)
	default:
		err = &fs.PathError{Op: "open", Path: s.Path, Err: regular.ErrNotRegular}
	}
	if errors.Is(err, repository.ErrEmptied) {
		return nil, cli.Guard(err)
	}
	if err != nil {
		return nil, StoreKind(err)
	}
	if o.Manifest != nil {
		f.savedBy = o.Manifest.Writer.Context
		WarnOtherContext(a, o.Manifest)
	}
	if o.Warning != "" {
		a.Warn("%s", o.Warning)
	}
	return o, nil
}

// openBackup opens a backup of the cluster that the source names, or else of the one that the user has selected.
// leftOut are the other clusters, if it has selected one of several for a moment.
func (f *RepoFlags) openBackup(ctx context.Context, a *app.App, s *Source, opts repository.OpenOptions) (o *repository.Opened, leftOut []string, err error) {
	name := cmp.Or(s.Backup, Latest)
	opts.Typed = repository.Place{Repository: store.WithSlash(s.Location), Cluster: s.Cluster, Name: s.Backup}
	if s.listed != nil {
		o, err = s.listed.OpenWithNotes(ctx, s.Store, opts)
		return o, nil, err
	}
	o, err = repository.OpenBackup(ctx, s.Store, s.Cluster, name, opts)
	ambiguous, ok := errors.AsType[*repository.AmbiguousError](err)
	if !ok {
		if isMissing := errors.Is(err, repository.ErrNoBackup) || errors.Is(err, repository.ErrBase) || errors.Is(err, repository.ErrMoment); isMissing || err == nil {
			WarnOfHidden(ctx, a, s.Store, s.Cluster, isMissing)
		}
		return o, nil, err
	}
	cluster, askErr := f.selectedCluster(ctx, a, ambiguous, opts.Moment.Time)
	if cluster == "" {
		return nil, nil, cmp.Or(askErr, err)
	}
	if opts.Moment.IsSet() && !opts.LogOptional {
		leftOut = ambiguous.Others(cluster)
	}
	o, err = repository.OpenBackup(ctx, s.Store, cluster, name, opts)
	return o, leftOut, err
}

// Taken returns when the data of an opened source was current. Without a manifest, that is the last change of its file.
func (s *Source) Taken(o *repository.Opened) time.Time {
	if o.Manifest == nil && s.Single != nil {
		return s.Single.Modified
	}
	return o.Taken()
}
