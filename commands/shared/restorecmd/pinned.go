package restorecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Pinned is a SOURCE that selects the same data later and in another folder. It can be stored.
type Pinned struct {
	Source     string    `json:"source"`
	Revision   int64     `json:"revision"` // 0 for the newest one of Source
	DataDir    bool      `json:"dataDir"`
	ClusterID  string    `json:"clusterID"` // "" without a manifest
	Backup     string    `json:"backup"`    // its name, "" outside a repository
	Highest    int64     `json:"highest"`   // the highest revision of any cluster in its repository, or 0
	Taken      time.Time `json:"taken,omitzero"`
	BackupTime time.Time `json:"backupTime,omitzero"` // when Backup was saved; a moment can be later
	Modified   time.Time `json:"modified,omitzero"`   // of a file, which a job can overwrite
}

// IsSame reports whether two sources select the same data.
func (p *Pinned) IsSame(other *Pinned) bool {
	return cmp.Or(p.Backup, p.Source) == cmp.Or(other.Backup, other.Source) && p.Revision == other.Revision && p.Modified.Equal(other.Modified)
}

// Short returns a SOURCE for the same data that is easier to read, and includes the revision.
func (p *Pinned) Short() string {
	cluster, isInRepository := strings.CutSuffix(p.Source, p.Backup)
	switch {
	case p.Backup == "" || !isInRepository:
		return p.Source
	case p.Revision > 0:
		return fmt.Sprintf("%s@%d", cluster, p.Revision)
	}
	return cluster + repository.ShortID(p.Backup)
}

// WithPrevious returns a pinned backup, and the good one before it. That is nil if there is none, or if it cannot be read.
func (f *Flags) WithPrevious(ctx context.Context, a *app.App, p *Pinned) (own, before *repository.Backup) {
	if p.Backup == "" || p.Revision > 0 {
		return nil, nil
	}
	from, err := f.resolve(ctx, a, p.Source, sources.Stored)
	if err != nil {
		return nil, nil
	}
	return repository.WithPrevious(ctx, from.Store, p.ClusterID, p.Backup)
}

// Pin resolves a SOURCE. It does not open a data directory, whose member may still run.
func (f *Flags) Pin(ctx context.Context, a *app.App, text string) (p *Pinned, err error) {
	from, err := f.resolve(ctx, a, text, sources.Databases)
	if err != nil {
		return nil, err
	}
	if f.cmd.Flags().Changed(toRevisionFlag) && (f.toRevision < 1 || from.Kind != sources.Backup) {
		return nil, cli.Usagef("--%s requires a revision of at least 1, and a backup of a repository as SOURCE", toRevisionFlag)
	}
	if from.Kind == sources.DataDir {
		return &Pinned{Source: repository.Absolute(from.Path), DataDir: true}, nil
	}
	src, err := f.open(ctx, a, from, repository.OpenOptions{Revision: f.toRevision})
	if err != nil {
		return nil, repository.AdviseCluster(err, from.Text)
	}
	defer func() { err = errors.Join(err, src.close()) }()
	if err := f.refuseToChoose(src); err != nil {
		return nil, err
	}
	src.printNotes(ctx, a)
	p = &Pinned{Source: src.pinned.Text, Revision: src.opened.Revision, Taken: from.Taken(src.opened)}
	if from.Location == from.Path && !store.IsRemote(from.Path) { // @NAME stays, because it has the settings
		p.Source = repository.Absolute(p.Source)
	}
	if from.Single != nil {
		p.Modified = from.Single.Modified
	}
	if m := src.opened.Manifest; m != nil {
		p.ClusterID = m.ClusterID
	}
	if src.inRepository() {
		p.BackupTime = src.opened.Manifest.CreatedAt
		p.Backup = src.pinned.Backup
		p.Highest = src.readReached(ctx, a).All.Revision
	}
	return p, context.Cause(ctx)
}

// RefuseChanged returns an error if the pinned file has other content now. A source that cannot be found has not changed.
func (f *Flags) RefuseChanged(ctx context.Context, a *app.App, p *Pinned) error {
	if p.Modified.IsZero() {
		return nil
	}
	if from, err := f.resolve(ctx, a, p.Source, sources.Stored); err == nil {
		return p.refuseChanged(from)
	}
	return context.Cause(ctx)
}

func (p *Pinned) refuseChanged(from *sources.Source) error {
	if from.Single == nil || from.Single.Modified.Equal(p.Modified) {
		return nil
	}
	return cli.Guard(fmt.Errorf("%s has changed since it was selected; it was from %s", p.Source, output.Time(p.Modified)))
}

// with opens a pinned source, calls fn, and closes it.
func (f *Flags) with(ctx context.Context, a *app.App, p *Pinned, fn func(*source) error) error {
	from, err := f.resolve(ctx, a, p.Source, sources.Stored)
	if err != nil {
		return err
	}
	if err := p.refuseChanged(from); err != nil {
		return err
	}
	src, err := f.open(ctx, a, from, repository.OpenOptions{Revision: p.Revision})
	if err == nil {
		err = errors.Join(fn(src), src.close())
	}
	return f.explain(ctx, a, err, from)
}

// Restore restores a pinned source. opts describes the member.
func (f *Flags) Restore(ctx context.Context, a *app.App, p *Pinned, opts restore.Options) (*restore.Restored, error) {
	return f.run(ctx, a, p, opts, "restoring")
}

func (f *Flags) run(ctx context.Context, a *app.App, p *Pinned, opts restore.Options, job string) (r *restore.Restored, err error) {
	a.SaveMemory()
	opts.ToRevision, opts.SkipHashCheck, opts.Log, opts.Now = p.Revision, f.SkipHashCheck, a.Logger(), a.Now
	err = f.with(ctx, a, p, func(src *source) (err error) {
		r, err = src.run(ctx, a, opts, job)
		if err == nil && !f.warned {
			f.warned = true
			warnAll(a, src.warnings)
			src.warnAbout(a, r, &restorePoint{leaseTTL: cmp.Or(opts.UnknownLeaseTTL, restore.DefaultLeaseTTL)})
		}
		return err
	})
	return r, err
}

func (f *Flags) try(ctx context.Context, a *app.App, p *Pinned) (r *restore.Restored, remove func() error, err error) {
	folder, err := sources.TemporaryFolder(f.Scratch)
	if err != nil {
		return nil, nil, err
	}
	opts := restore.Throwaway(folder.Through())
	opts.NoWAL = true
	r, err = f.run(ctx, a, p, opts, "checking")
	if err != nil {
		return nil, nil, errors.Join(folder.Dir().Named(freespace.SuggestFlag(err, "--scratch")), folder.Remove())
	}
	return r, folder.Remove, nil
}

// NodeFiles returns the files that were saved with a pinned backup, or repository.ErrNoFiles.
func (f *Flags) NodeFiles(ctx context.Context, a *app.App, p *Pinned) (files []bundle.File, err error) {
	err = f.with(ctx, a, p, func(src *source) (err error) {
		files, err = src.opened.ReadFiles(ctx)
		return err
	})
	return files, err
}
