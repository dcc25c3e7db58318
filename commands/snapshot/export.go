package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/damage"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// runExport is snapshot copy to a plain snapshot file. names are the arguments after TO.
func runExport(ctx context.Context, a *app.App, f *sources.RepoFlags, from *sources.Source, to sources.Target, names []string, cluster string) (err error) {
	if _, err := os.Lstat(to.Path); err == nil {
		return hint.With(fmt.Errorf("write %s: %w", to.Text, fs.ErrExist), "name a new file; a copy replaces nothing")
	}
	if f.FlagSet.Changed("encrypt-to") {
		return cli.Usagef("--encrypt-to requires a repository as TO: %s would be a plain snapshot", to.Text)
	}
	one, err := selectOneBackup(from, to, names, cluster)
	if err != nil {
		return cmp.Or(from.ExplainEmpty(ctx, a, nil), err)
	}
	from = one
	src, err := f.Open(ctx, a, from, repository.OpenOptions{})
	if err != nil {
		return repository.AdviseCluster(err, from.Text)
	}
	defer func() { err = errors.Join(err, src.Close()) }()
	for _, note := range src.Notes {
		a.Note("%s", note)
	}
	size, err := writePlainSnapshot(ctx, src, to.Path)
	if repo := src.Repository(from.Text); repo != "" && verify.IsDamage(err) {
		return hint.With(err, "this backup is damaged; to choose another one, run:%s", hint.Command("etcdkit", "snapshot", "list", repo))
	}
	if err != nil {
		return damage.Explain(ctx, a, err, rescue.Source{Path: from.Path})
	}
	if omitted := src.Omitted(ctx); omitted != nil {
		a.Warn("%s lacks the later changes up to revision %d; for a snapshot with the change log, run:%s", to.Text, omitted.Archived,
			hint.Command("etcdkit", "snapshot", "restore", from.In(src.Manifest.ClusterID).Folder()+"@end", "--files-to", "DIRECTORY"))
	}
	result := copiedResult([]snapshot.CopiedBackup{{Name: src.Name, Copied: true, Bytes: size}}, nil)
	result.Simple = func(w io.Writer) {
		output.Lead(w, 2, output.Good, "Copied ", fmt.Sprintf("%s to the file %s, %s", repository.Label(src.Name), to.Text, output.Bytes(size)))
		output.Text(w, 0, "The file is NOT encrypted, and has all data of the cluster. Delete it after use.")
	}
	return a.Print(result)
}

// selectOneBackup returns the only backup or file that FROM and the names select.
func selectOneBackup(from *sources.Source, to sources.Target, names []string, cluster string) (*sources.Source, error) {
	isRepository := from.Kind.Has(sources.Repositories)
	switch {
	case from.Kind.Has(sources.Files) && len(names) == 0:
		return from, nil
	case from.Kind == sources.Backup && len(names) == 0:
		return from.Select(from.In(cluster)), nil
	case isRepository && len(names) == 1:
		return from.Select(from.In(cluster).Named(names[0])), nil
	}
	return nil, cli.Usage(hint.With(fmt.Errorf("the file %s can hold exactly one backup", to.Text),
		"name one backup, as in REPO/latest; for a repository with this name, write %s/", to.Text))
}

// writePlainSnapshot creates a file with mode 0600 that has its name only when it is complete and correct. Until then, it
// is in a temporary folder, so that the next run removes the decrypted data of a killed one.
func writePlainSnapshot(ctx context.Context, src *repository.Opened, path string) (size int64, err error) {
	parent := filepath.Dir(path)
	if _, err := os.Stat(parent); err != nil {
		return 0, hint.With(err, "create the directory or correct the path")
	}
	if err := freespace.Check(ctx, parent, src.Size); err != nil {
		return 0, hint.Replace(err, "free some space, or write the file to another directory")
	}
	folder, err := sources.TemporaryFolder(parent)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, folder.Remove()) }()
	return folder.Publish(ctx, path, func(w io.Writer) error { return codec.Copy(w, src) })
}
