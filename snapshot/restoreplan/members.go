package restoreplan

import (
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// StoredVoters returns the names of the voters and their --initial-cluster. It returns nothing
// unless each voter has a name of its own.
func StoredVoters(state *mvccdb.State) (names []string, cluster string) {
	if state == nil {
		return nil, ""
	}
	var parts []string
	for _, m := range state.Members {
		if !m.Learner {
			names, parts = append(names, m.Name), append(parts, ClusterOf(m.Name, strings.Join(m.PeerURLs, ",")))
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

// peerHost returns the host of a peer URL. All loopback addresses are one host.
func peerHost(peerURL string) string {
	u, err := url.Parse(peerURL)
	switch {
	case err != nil:
		return peerURL
	case net.ParseIP(u.Hostname()).IsLoopback():
		return "localhost"
	}
	return u.Hostname()
}

// membersOnHost returns the members on the host of these peer URLs.
func membersOnHost(opts restore.Options, peerURLs []string) []restore.Member {
	return slices.DeleteFunc(restore.Members(opts), func(m restore.Member) bool { return peerHost(m.PeerURLs[0]) != peerHost(peerURLs[0]) })
}

// DirOf returns the directory of a member in a plan. NAME.etcd in dir gets the name of that member. Otherwise,
// members that share a host get DIR-NAME, because each restore would move the previous member aside.
func DirOf(dir string, opts restore.Options, m restore.Member) string {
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

// StartOf describes how to start a member of a plan. state is that of the source, and can be nil.
func StartOf(m restore.Member, opts restore.Options, state *mvccdb.State) etcd.Start {
	start := etcd.Start{Name: m.Name, DataDir: DirOf(opts.DataDir, opts, m), InitialCluster: opts.InitialCluster, PeerURLs: m.PeerURLs}
	if opts.WALDir != "" {
		start.WALDir = DirOf(opts.WALDir, opts, m)
	}
	return withClientURLs(start, opts, state)
}

// StartHere describes how to start the member that was restored on this machine. The command also works in another
// folder.
func StartHere(opts restore.Options, state *mvccdb.State) etcd.Start {
	start := etcd.Start{Name: opts.Name, DataDir: repository.Absolute(opts.DataDir), InitialCluster: opts.InitialCluster, PeerURLs: opts.PeerURLs}
	if opts.WALDir != "" {
		start.WALDir = repository.Absolute(opts.WALDir)
	}
	return withClientURLs(start, opts, state)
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
