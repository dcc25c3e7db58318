package lookback

import (
	"net/url"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// NoFsync returns a note if the settings of a member turn off its syncs.
func NoFsync(member string, flags distro.Settings) []problem.Problem {
	const name = "unsafe-no-fsync"
	if !flags.IsOn(name) {
		return nil
	}
	return find(problem.Info, member, problem.NoFsync, "unless the data is disposable, remove that setting and restart etcd",
		"etcd runs with %s: a power failure can destroy its data", flags.Spelling(name, name))
}

// OpenAccess returns a note on each member that anybody on the network can read without TLS or a login. The report must
// come from a caller without credentials, whose reads then prove that authentication is off.
//
// own is the member of this node, whose flags also show the addresses that it does not advertise.
func OpenAccess(report verdict.Report, own string, flags distro.Settings) (notes []problem.Problem) {
	for _, m := range report.Members {
		if !hasServedKeys(m) {
			continue
		}
		urls := m.ClientURLs
		if listen := flags["listen-client-urls"]; m.Label() == own && listen != "" {
			urls = strings.Split(listen, ",")
		}
		if slices.ContainsFunc(urls, isPlainOnNetwork) {
			notes = append(notes, find(problem.Info, m.Label(), problem.OpenAccess,
				"unless a firewall protects the client port, require client certificates (--client-cert-auth)",
				"clients on the network can read and write all keys without TLS or a login")...)
		}
	}
	return notes
}

func hasServedKeys(m cluster.Member) bool {
	if m.Reads == nil {
		return false
	}
	return m.Reads.Count > 0 && !m.Reads.Denied
}

func isPlainOnNetwork(clientURL string) bool {
	u, err := url.Parse(strings.TrimSpace(clientURL))
	if err != nil {
		return false
	}
	return u.Scheme == "http" && !etcd.IsLoopback(u.Hostname())
}
