package secrets

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/secrets"
)

// fitSteps gives the next steps the flags of this scan, and fills in the placeholders that this machine knows.
func (f *secretsFlags) fitSteps(ctx context.Context, a *app.App, r *secrets.Report, from *sources.Source) {
	for i, step := range r.Next {
		r.Next[i].Command = f.commandOf(a, step)
	}
	isLive := from.Kind == sources.Live
	if first := slices.IndexFunc(r.Next, isForEtcdsFiles); first >= 0 && isLive && isKine(a) {
		change := secrets.Step{Why: "change every credential that was in clear text. The database behind kine, and its backups, " +
			"can still contain it, and etcdkit can neither scan nor clean them"}
		forKeyFiles := slices.DeleteFunc(r.Next[first:], func(s secrets.Step) bool { return !s.Verbatim })
		r.Next = slices.Concat(r.Next[:first], []secrets.Step{change}, forKeyFiles)
	}
	dataDir := ""
	if from.Kind == sources.DataDir {
		dataDir = from.Path
	} else if isLive {
		dataDir = a.OwnNode(ctx).DataDir
	}
	fill := func(placeholder, value string) {
		for i, step := range r.Next {
			r.Next[i].Command = strings.ReplaceAll(step.Command, placeholder, value)
		}
	}
	if slices.ContainsFunc(r.Next, func(s secrets.Step) bool { return strings.Contains(s.Command, "/CLUSTERID/") }) {
		id := from.Cluster
		if id == "" {
			id = cmp.Or(f.clusterID(ctx, a, isLive, dataDir), "CLUSTERID")
		}
		fill("/CLUSTERID/", "/"+id+"/")
	}
	if repository := repositoryToClean(a, from); repository != "" {
		fill(" REPO/", " "+hint.ShellLine(strings.TrimSuffix(repository, "/"))+"/")
		fill(" REPO", " "+hint.ShellLine(repository))
	}
	if dataDir != "" {
		fill(" DATADIR", " "+hint.ShellLine(dataDir))
	}
}

// repositoryToClean returns the repository of a scanned backup, and otherwise the default one, or "".
func repositoryToClean(a *app.App, from *sources.Source) string {
	if from.Kind.Has(sources.Repositories | sources.Backup) {
		return sources.Ref{Location: from.Location}.String()
	}
	if found, err := a.Global.DefaultRepository(a.Env); err == nil {
		return found.Location
	}
	return ""
}

// isKine reports whether the live cluster of a scan was kine.
func isKine(a *app.App) bool {
	conn, _ := a.Settings() // the scan has reported an error
	return conn.Kine.HasSeen()
}

// isForEtcdsFiles reports whether a step cleans or scans the files of etcd's members.
func isForEtcdsFiles(s secrets.Step) bool {
	return strings.Contains(s.Command, " DATADIR") || strings.Contains(s.Command, " defrag-all ")
}

// clusterID returns the ID of the scanned cluster, or "". A snapshot does not contain it, so the operator must have named its cluster.
func (f *secretsFlags) clusterID(ctx context.Context, a *app.App, isLive bool, dataDir string) string {
	var id uint64
	if dir, err := datadir.Find(dataDir); err == nil && dataDir != "" {
		id, _ = wal.ClusterID(dir.WAL(f.walDir))
	} else if isLive || a.Global.ClusterTyped() {
		id, _ = a.AskClusterID(ctx)
	}
	if id == 0 {
		return ""
	}
	return output.ID(id)
}
