package sources

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// selectedCluster returns the cluster that the user has selected, else the one that continues all others, else "".
func (f *RepoFlags) selectedCluster(ctx context.Context, a *app.App, among *repository.AmbiguousError) (string, error) {
	pinned := pinnedCluster(a)
	if slices.Contains(among.Clusters, pinned) {
		a.Note("the repository has several clusters; using %s, from ETCDKIT_CLUSTER_ID", pinned)
		return pinned, nil
	}
	cluster, err := f.connectedCluster(ctx, a, among)
	if cluster != "" || err != nil || pinned != "" {
		return cluster, err
	}
	return currentCluster(a, among), nil
}

// pinnedCluster returns ETCDKIT_CLUSTER_ID, unless the command line selects a cluster.
func pinnedCluster(a *app.App) string {
	if a.Global.ClusterTyped() {
		return ""
	}
	return strings.TrimSpace(a.Getenv("ETCDKIT_CLUSTER_ID"))
}

// currentCluster announces and returns the cluster that continues all others, or "".
func currentCluster(a *app.App, among *repository.AmbiguousError) string {
	current := among.Succession.Current()
	if current != "" {
		a.Note("using cluster %s, which continues %s", current, strings.Join(among.Succession.Continued(current), ", "))
	}
	return current
}
