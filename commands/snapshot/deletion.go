package snapshot

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// limitDeletion sets cluster, unless it is set, to the one that --context or --endpoints selects. ETCDKIT_CONTEXT
// protects the only cluster of a repository, too, but does not select one of several.
func limitDeletion(ctx context.Context, a *app.App, repo store.Store, source string, cluster *string) error {
	return limitToSelected(ctx, a, repo, source, cluster, a.Global.ClusterTyped())
}

// limitPruning is limitDeletion, but a variable or the configuration file also selects one of several clusters.
func limitPruning(ctx context.Context, a *app.App, repo store.Store, source string, cluster *string) error {
	return limitToSelected(ctx, a, repo, source, cluster, a.Global.ClusterNamed() || a.Global.ClusterSelected())
}

// limitToPinned sets cluster, unless it is set, to the one of several that ETCDKIT_CLUSTER_ID selects.
func limitToPinned(ctx context.Context, a *app.App, repo store.Store, cluster *string) error {
	pinned := sources.PinnedCluster(a)
	if *cluster != "" || pinned == "" {
		return nil
	}
	l, err := repository.ReadListing(ctx, repo, "")
	if err != nil {
		return err
	}
	if stored := l.Clusters(); len(stored) > 1 && slices.Contains(stored, pinned) {
		a.Note("the repository has several clusters; using %s, from ETCDKIT_CLUSTER_ID", pinned)
		*cluster = pinned
	}
	return nil
}

// limitToSelected sets cluster to the selected one. amongSeveral says whether the selection applies to a repository of several clusters.
func limitToSelected(ctx context.Context, a *app.App, repo store.Store, source string, cluster *string, amongSeveral bool) error {
	if *cluster != "" || (!amongSeveral && !a.Global.ClusterNamed()) {
		return nil
	}
	l, err := repository.ReadListing(ctx, repo, "")
	if err != nil {
		return err
	}
	n := len(l.Clusters())
	if n > 1 && a.Global.FollowsTarget() {
		succession, _ := l.Succession(ctx) // without it, the cluster is asked
		amongSeveral = amongSeveral && !sources.NeedsNoClusterID(a, succession.Current())
	}
	if (n == 1 && a.Global.ClusterNamed()) || (n > 1 && amongSeveral) {
		*cluster, err = clusterToDelete(ctx, a, l, source)
	}
	return err
}

// clusterToDelete returns the ID of the selected cluster, and refuses if the listing has no backups of it.
// If the cluster does not answer, the listing must have only one cluster, saved through this context or endpoint.
func clusterToDelete(ctx context.Context, a *app.App, l *repository.Listing, source string) (string, error) {
	stored := l.Clusters()
	id, err := a.AskClusterID(ctx)
	switch {
	case errors.Is(err, cli.ErrGuard), ctx.Err() != nil:
		return "", cmp.Or(err, context.Cause(ctx))
	case err == nil && slices.Contains(stored, output.ID(id)):
		if len(stored) > 1 {
			a.Note("using only the backups of %s, the cluster that you are connected to; --cluster-id selects another one", output.ID(id))
		}
		return output.ID(id), nil
	case err == nil:
		return "", refuseDeletion(source, "the repository has only backups of other clusters than "+output.ID(id)+a.ContextRemark())
	}
	a.Note("could not ask etcd which cluster it is: %v", err)
	if len(stored) > 1 {
		return "", refuseDeletion(source, "the repository has backups of several clusters, and the ID of the selected one is unknown")
	}
	conn, _ := a.Connection() // the note has reported an error, and the context can still match
	selected := repository.Manifest{Writer: repository.Writer{Context: a.Global.ContextInUse()}}
	selected.Writer.Host, _ = os.Hostname()
	last := l.LastOfEach(ctx)
	if len(last) == 1 && last[0].Schema != 0 && selected.MaySucceed(&last[0].Manifest, conn.Endpoints) {
		return stored[0], nil
	}
	return "", refuseDeletion(source,
		"the ID of the selected cluster"+a.ContextRemark()+" is unknown, and the backups are from "+repository.DescribeCluster(last, stored[0]))
}

func refuseDeletion(source, reason string) error {
	return cli.Guard(hint.With(errors.New("refusing to delete: "+reason),
		"name the cluster as in %s; snapshot list shows the clusters", repository.InCluster(source, "CLUSTERID")))
}
