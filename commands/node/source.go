package node

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/node"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// inspect reads the whole source, and notes what the checks of a plan need to know about it. It also passes the keys
// to further readers, because they exist only meanwhile.
func (o *restoreOptions) inspect(ctx context.Context, a *app.App, m *node.Machine, readers ...func(keyspace.Source) error) error {
	return o.from.Inspect(ctx, a, o.pinned, func(r *restore.Restored, keys *keyspace.File) error {
		for _, read := range readers {
			if err := read(keys); err != nil {
				return err
			}
		}
		o.checked = r
		o.contents = &node.Contents{
			ClusterID: o.pinned.ClusterID, Bytes: r.Report.FileSize, BootsIn: dbfile.BootsIn(r.Report.State),
			NodeFiles:  func(ctx context.Context) ([]bundle.File, error) { return o.nodeFiles(ctx, a) },
			WriteFiles: slices.Concat([]string{"etcdkit", "snapshot", "restore", o.pinned.Source, "--files-to", "DIRECTORY"}, o.access),
		}
		if err := m.ReadKeys(ctx, o.contents, keys, r.Kubernetes); err != nil {
			return err
		}
		if o.compares {
			o.changes = o.compare(ctx, a, m, node.Replacement{Contents: o.contents, Keys: keys, Revision: r.SourceRevision, Prefix: r.Kubernetes})
		}
		return nil
	})
}

// nodeFiles returns the files that were saved with the source. There may be none.
func (o *restoreOptions) nodeFiles(ctx context.Context, a *app.App) ([]bundle.File, error) {
	if o.pinned.ClusterID == "" { // only a manifest names such files
		return nil, nil
	}
	files, err := o.from.NodeFiles(ctx, a, o.pinned)
	if errors.Is(err, repository.ErrNoFiles) {
		return nil, nil
	}
	return files, err
}

// planSuccession lets the backups of the source follow the new cluster, or else adds the step that does so later.
func (o *restoreOptions) planSuccession(a *app.App, p *node.Plan) error {
	if err := o.askToContinue(a, p); err != nil {
		return err
	}
	isUndecided := len(p.Job.Continues) == 0 && (p.MayContinue || p.Job.Procedure == node.Rebuild)
	if !isUndecided || o.pinned.Backup == "" {
		return nil
	}
	step := hint.Step{If: "this is not a rehearsal", Why: "let the backups follow the new cluster"}
	if repo, _, _ := strings.Cut(o.pinned.Source, "/"); strings.HasPrefix(repo, "@") {
		step.Command = hint.ShellLine("etcdkit", "snapshot", "save", repo, "--continues", o.pinned.ClusterID)
	} else { // only the job knows how to encrypt and sign
		step.Why += ": run the save of your backup job once with --continues " + o.pinned.ClusterID
	}
	p.Next = append(p.Next, step)
	return nil
}

// askToContinue asks whether the backups of the source follow the new cluster, if the data of this node does not
// decide that. --yes is no answer.
func (o *restoreOptions) askToContinue(a *app.App, p *node.Plan) error {
	if o.dryRun || a.Global.Yes {
		return nil
	}
	if !p.MayContinue {
		return nil
	}
	yes, err := a.Ask("will the new cluster replace " + o.pinned.ClusterID + ", and continue its backups?\nanswer no in a rehearsal")
	if yes {
		p.Job.Continues = []string{o.pinned.ClusterID}
	}
	if errors.Is(err, cli.ErrNoTerminal) { // the question about the steps refuses
		return nil
	}
	return cli.Guard(err)
}
