package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/damage"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/version"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// runImport is snapshot copy for a single file.
func runImport(ctx context.Context, a *app.App, from *sources.RepoFlags, file *sources.Source, to *sources.Repo, args []string, copying snapshot.CopyOptions) (err error) {
	if len(args) > 2 {
		return cli.Usagef("%s is a file, so no NAME can follow", args[0])
	}
	repo, codec, err := from.OpenForImport(ctx, a, args[1], to, file.Repo)
	if err != nil {
		return err
	}
	src, err := from.Open(ctx, a, file, repository.OpenOptions{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, src.Close()) }()
	if src.Encrypted && len(codec.Recipients) == 0 && copying.RefuseClearText {
		return cli.Usage(hint.With(fmt.Errorf("%s is encrypted, but its copy would not be", args[0]), "add --encrypt-to, or --allow-clear-text"))
	}
	opts := snapshot.ImportOptions{Codec: codec, Cluster: copying.Cluster, Modified: file.Single.Modified, ToolVersion: version.String(), RefuseClearText: copying.RefuseClearText}
	opts.Host, _ = os.Hostname() // optional
	if m := src.Manifest; m != nil && opts.Cluster == "" {
		opts.Cluster, opts.Modified = m.ClusterID, m.CreatedAt
	}
	imported, err := snapshot.Import(ctx, src, repo, opts)
	if err != nil {
		return sources.StoreKind(damage.Explain(ctx, a, err, rescue.Source{Path: file.Path}))
	}
	m := imported.Manifest
	if imported.Derived {
		a.Note("a snapshot does not contain the ID of its cluster; using %s, which is right if the members have never changed. "+
			"Otherwise, delete this backup, and import it with the --cluster-id that this command shows:%s", m.ClusterID, hint.Command("etcdkit", "health"))
	}
	return a.Print(copiedResult([]snapshot.CopiedBackup{{Name: m.Name, Copied: !imported.Existed, Bytes: m.StoredBytes}}, nil))
}

// findForeign returns the snapshots of other tools in a repository.
func findForeign(ctx context.Context, a *app.App, found *repository.Contents) []repository.Foreign {
	foreign, unread := found.Foreign(ctx)
	if unread > 0 && ctx.Err() == nil {
		a.Note("%s not examined, and may be snapshots of other tools", output.Count(unread, "other file"))
	}
	return append([]repository.Foreign{}, foreign...)
}

// countForeign returns the number of the snapshots of other tools in a repository.
func countForeign(ctx context.Context, a *app.App, repo store.Store) int {
	found, err := repository.ReadContents(ctx, repo, "")
	if err != nil {
		return 0 // the command reports what it cannot read
	}
	return len(findForeign(ctx, a, found))
}

// writeForeign lists the snapshots of other tools.
func writeForeign(w io.Writer, all []repository.Foreign, location string, afterBackups bool) {
	if len(all) == 0 {
		return
	}
	if afterBackups {
		fmt.Fprintln(w)
	}
	var rows [][]string
	for _, f := range all {
		rows = append(rows, []string{output.Printable(f.Name), "foreign", f.Format, output.Time(f.ModifiedAt), output.Bytes(f.StoredBytes)})
	}
	output.Columns(w, []string{"file", "state", "format", "modified", "stored"}, rows, "modified", "format")
	fmt.Fprintln(w)
	output.Text(w, 0, "Foreign snapshots are never pruned. To verify, read or restore one, name it:")
	fmt.Fprintln(w, hint.Indent+output.Printable(hint.ShellLine("etcdkit", "snapshot", "verify", store.WithSlash(location)+all[len(all)-1].Name)))
}
