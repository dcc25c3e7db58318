package sources

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// selectedCluster returns the cluster that the user has selected, else the one that continues all others, else "".
// If at is set, the cluster that had its place at that time counts, unless the user has named an ID.
func (f *RepoFlags) selectedCluster(ctx context.Context, a *app.App, among *repository.AmbiguousError, at time.Time) (string, error) {
	pinned := PinnedCluster(a)
	if slices.Contains(among.Clusters, pinned) {
		a.Note("the repository has several clusters; using %s, from ETCDKIT_CLUSTER_ID", pinned)
		return pinned, nil
	}
	cluster, err := f.connectedCluster(ctx, a, among)
	if err != nil || (cluster == "" && pinned != "") {
		return "", err
	}
	today := cmp.Or(cluster, among.Succession.Current())
	if then := among.Succession.At(today, at); then != today {
		a.Note("using cluster %s, which ran at that time; %s continues it", then, today)
		return then, nil
	}
	if cluster != "" {
		return cluster, nil
	}
	return currentCluster(a, among), nil
}

// PinnedCluster returns ETCDKIT_CLUSTER_ID, unless the command line selects a cluster.
func PinnedCluster(a *app.App) string {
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
