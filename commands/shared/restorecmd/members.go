package restorecmd

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/restoreplan"
)

// plannedCluster returns the --initial-cluster of a plan. Without flags that describe
// members, it has the voters of the source. unread means that the source could not be decrypted.
func plannedCluster(a *app.App, o restoreOptions, state *mvccdb.State, unread bool) string {
	if !o.noMembers {
		return o.member.Cluster
	}
	names, cluster := restoreplan.StoredVoters(state)
	switch {
	case len(names) == 0 && unread:
		a.Warn("the names of the old members are encrypted, so this plan has a single member; for a cluster, add --identity or --initial-cluster")
	case len(names) == 0:
		a.Warn("the names of the old members are unknown or ambiguous, so this plan has a single member; for a cluster, add --initial-cluster")
	case o.member.Name != restoreplan.DefaultName && !slices.Contains(names, o.member.Name):
		a.Note("%s is not an old member (%s), so this plan has a single member; for a cluster, add --initial-cluster", o.member.Name, strings.Join(names, ", "))
	default:
		a.Note("planning for the %s stored in the snapshot: %s; if names or peer URLs have changed since, add --initial-cluster",
			output.Count(len(names), "voter"), strings.Join(names, ", "))
		return cluster
	}
	return o.member.Cluster
}

// isAloneByDefault reports whether a source with several members becomes a single member because no flag names others.
func (o restoreOptions) isAloneByDefault(state *mvccdb.State) bool {
	return o.noCluster && len(state.Members) > 1
}

// warnSingleMember warns if the member is alone by default.
func warnSingleMember(a *app.App, o restoreOptions, state *mvccdb.State, source string) {
	if !o.isAloneByDefault(state) {
		return
	}
	flags := slices.DeleteFunc(slices.Clone(o.given), func(flag string) bool { // the plan has all members, and the resolved revision
		return strings.HasPrefix(flag, "--name=") || strings.HasPrefix(flag, "--initial-advertise-peer-urls=") || strings.HasPrefix(flag, "--to-") ||
			strings.HasPrefix(flag, "--"+leaseTTLFlag+"=")
	})
	a.Remind("the source had %d members, but the restored cluster has only ONE member, because --initial-cluster is missing. "+
		"Members that are restored this way form separate clusters. To restore one cluster, print the commands for all members:%s",
		len(state.Members), hint.Command(slices.Concat([]string{"etcdkit", "snapshot", "restore", source, "--dry-run"}, o.point.args(), flags)...))
}
