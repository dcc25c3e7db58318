package restoring

import (
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// plannedCluster returns the --initial-cluster of a plan. Without flags that describe
// members, it has the voters of the source. unread means that the source could not be decrypted.
func plannedCluster(a *app.App, o restoreOptions, state *mvccdb.State, unread bool) string {
	if !o.noMembers {
		return o.cluster
	}
	names, cluster := storedVoters(state)
	switch {
	case len(names) == 0 && unread:
		a.Warn("the names of the old members are encrypted, so this plan has a single member; for a cluster, add --identity or --initial-cluster")
	case len(names) == 0:
		a.Warn("the names of the old members are unknown or ambiguous, so this plan has a single member; for a cluster, add --initial-cluster")
	case o.name != defaultName && !slices.Contains(names, o.name):
		a.Note("%s is not an old member (%s), so this plan has a single member; for a cluster, add --initial-cluster", o.name, strings.Join(names, ", "))
	default:
		a.Note("planning for the %s stored in the snapshot: %s; if names or peer URLs have changed since, add --initial-cluster",
			output.Count(len(names), "voting member"), strings.Join(names, ", "))
		return cluster
	}
	return o.cluster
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

// storedVoters returns the names of the voters and their --initial-cluster. It returns nothing
// unless each voter has a name of its own.
func storedVoters(state *mvccdb.State) (names []string, cluster string) {
	if state == nil {
		return nil, ""
	}
	var parts []string
	for _, m := range state.Members {
		if !m.Learner {
			names, parts = append(names, m.Name), append(parts, clusterOf(m.Name, strings.Join(m.PeerURLs, ",")))
		}
	}
	slices.Sort(names)
	slices.Sort(parts)
	cluster = strings.Join(parts, ",")
	parsed := restore.Members(restore.Options{InitialCluster: cluster})
	if !slices.EqualFunc(parsed, names, func(m restore.Member, name string) bool {
		return name != "" && m.Name == name && output.Printable(name) == name
	}) {
		return nil, ""
	}
	return names, cluster
}

// storedClientURLs returns the client URLs of the old member with these peer URLs, or nil. The
// name does not count: a member can keep it on another host.
func storedClientURLs(state *mvccdb.State, peerURLs []string) []string {
	if state == nil {
		return nil
	}
	for _, m := range state.Members {
		if slices.Equal(slices.Sorted(slices.Values(m.PeerURLs)), slices.Sorted(slices.Values(peerURLs))) {
			return m.ClientURLs
		}
	}
	return nil
}

// peerHost returns the host of a member. All loopback addresses are one host.
func peerHost(peerURLs []string) string {
	u, err := url.Parse(peerURLs[0])
	switch {
	case err != nil:
		return peerURLs[0]
	case net.ParseIP(u.Hostname()).IsLoopback():
		return "localhost"
	}
	return u.Hostname()
}

// membersOnHost returns the members on the host of these peer URLs.
func membersOnHost(opts restore.Options, peerURLs []string) []restore.Member {
	return slices.DeleteFunc(restore.Members(opts), func(m restore.Member) bool { return peerHost(m.PeerURLs) != peerHost(peerURLs) })
}

// dirOf returns the directory of a member in a plan. NAME.etcd in dir gets the name of that member. Otherwise,
// members that share a host get DIR-NAME, because each restore would move the previous member aside.
func dirOf(dir string, opts restore.Options, m restore.Member) string {
	if own := opts.Name + ".etcd"; strings.Contains(dir, own) {
		return strings.ReplaceAll(dir, own, m.Name+".etcd")
	}
	if len(membersOnHost(opts, m.PeerURLs)) < 2 {
		return dir
	}
	if inside, err := filepath.Rel(opts.DataDir, dir); err == nil && filepath.IsLocal(inside) {
		return filepath.Join(repository.Absolute(opts.DataDir)+"-"+m.Name, inside)
	}
	return repository.Absolute(dir) + "-" + m.Name
}

// withClientURLs adds the stored client URLs to start, or else a port that no other member on its host uses.
func withClientURLs(start etcd.Start, opts restore.Options, state *mvccdb.State) etcd.Start {
	start.ClientURLs = storedClientURLs(state, start.PeerURLs)
	members := membersOnHost(opts, start.PeerURLs)
	var used []string
	for _, m := range members {
		used = slices.Concat(used, m.PeerURLs, storedClientURLs(state, m.PeerURLs))
	}
	port := etcd.ClientPort
	for _, m := range members {
		for slices.ContainsFunc(used, func(u string) bool { return strings.HasSuffix(u, ":"+strconv.Itoa(port)) }) {
			port += 100
		}
		if m.Name == start.Name {
			start.GuessedPort = port
		}
		port += 100
	}
	return start
}
