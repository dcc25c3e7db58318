package secrets

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/internal/sources"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/raftlog"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/secrets"
)

// fitSteps fills in the placeholders of the next steps that this machine knows. source is "" for the live cluster.
func (f *secretsFlags) fitSteps(ctx context.Context, a *app.App, r *secrets.Report, source string) {
	uses := func(word string) func(secrets.Step) bool {
		return func(s secrets.Step) bool { return slices.Contains(strings.Fields(s.Command), word) }
	}
	if first := slices.IndexFunc(r.Next, isForEtcdsFiles); first >= 0 && source == "" && isKine(a) {
		r.Next = append(r.Next[:first], secrets.Step{Why: "change every credential that was in clear text. The database behind kine, and its backups, " +
			"can still contain it, and etcdkit can neither scan nor clean them"})
	}
	fill := func(placeholder string, find func() string) {
		if !slices.ContainsFunc(r.Next, uses(placeholder)) {
			return
		}
		value := find()
		for i, step := range r.Next {
			if value != "" {
				r.Next[i].Command = strings.ReplaceAll(step.Command, " "+placeholder, " "+hint.ShellLine(value))
			}
		}
	}
	dataDir := ""
	if kind, _ := sources.KindAt(source); kind == sources.DataDir {
		dataDir = source
	} else if source == "" && !a.Global.Typed("endpoints") {
		dataDir = a.Global.Found.DataDir
	}
	fill("CLUSTERID", func() string { return f.clusterID(ctx, a, source, dataDir) })
	fill("REPO", func() string {
		found, _ := a.Global.DefaultRepository(a.Env) // without one, the placeholder stays
		return found.Location
	})
	fill("DATADIR", func() string { return dataDir })
}

// isKine reports whether the live cluster of a scan was kine.
func isKine(a *app.App) bool {
	conn, _ := a.Settings() // the scan has reported an error
	return conn.Kine.HasSeen()
}

// isForEtcdsFiles reports whether a step cleans or scans the files of etcd's members.
func isForEtcdsFiles(s secrets.Step) bool {
	return strings.Contains(s.Command, " DATADIR") || strings.HasPrefix(s.Command, "etcdkit defrag-all")
}

// clusterID returns the ID of the scanned cluster, or "". A snapshot does not contain it.
func (f *secretsFlags) clusterID(ctx context.Context, a *app.App, source, dataDir string) string {
	var id uint64
	if source == "" {
		id, _ = a.AskClusterID(ctx)
	} else if dir, err := datadir.Find(dataDir); err == nil && dataDir != "" {
		id, _ = raftlog.ClusterID(dir.WAL(f.walDir))
	}
	if id == 0 {
		return ""
	}
	return output.ID(id)
}
