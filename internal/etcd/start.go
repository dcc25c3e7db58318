package etcd

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// Start describes how to start a member whose cluster exists: one that was added, or one
// whose data directory was restored.
type Start struct {
	Name, DataDir  string
	WALDir         string // "" if the log is inside DataDir
	InitialCluster string
	PeerURLs       []string
	ClientURLs     []string // nil if they are unknown
	GuessedPort    int      // of unknown client URLs; 0 means ClientPort
}

// ClientPort is the default port for clients.
const ClientPort = 2379

// AddTLS ends an instruction to start a member with these peer URLs. The command lacks the
// flags for TLS, because the names of the files are unknown.
func AddTLS(peerURLs []string) string {
	if !strings.Contains(strings.Join(peerURLs, ","), "https://") {
		return ""
	}
	return ", and add its TLS flags"
}

// Advice ends an instruction to run the command with what the user must add or check.
func (s Start) Advice() string {
	advice := AddTLS(slices.Concat(s.PeerURLs, s.ClientURLs))
	switch {
	case len(s.ClientURLs) > 0:
	case slices.Equal(s.PeerURLs, []string{"http://localhost:2380"}):
		advice += " (the URLs are etcd's defaults)"
	default:
		advice += " (the client URLs are a guess)"
	}
	return advice
}

// Line returns the command on one line.
func (s Start) Line() string { return strings.Join(s.parts(), " ") }

// String returns the command for people, with a line for each flag.
func (s Start) String() string { return strings.Join(s.parts(), " \\\n  ") }

// Endpoints returns the client URLs. Unknown ones are guessed from the peer URLs.
func (s Start) Endpoints() (clients []string) {
	if len(s.ClientURLs) > 0 {
		return s.ClientURLs
	}
	port := strconv.Itoa(cmp.Or(s.GuessedPort, ClientPort))
	for _, u := range s.PeerURLs {
		if parsed, err := url.Parse(u); err == nil {
			clients = append(clients, parsed.Scheme+"://"+strings.TrimSuffix(parsed.Host, ":"+parsed.Port())+":"+port)
		}
	}
	return clients
}

// parts returns the command and its flags.
// The state "existing" keeps etcd from starting a new,
// empty cluster if the data directory is mistyped.
func (s Start) parts() []string {
	var listenPeers, listenClients []string
	for _, u := range s.PeerURLs {
		listenPeers = append(listenPeers, listenURL(u))
	}
	clients := s.Endpoints()
	for _, u := range clients {
		if listen := listenURL(u); !slices.Contains(listenClients, listen) {
			listenClients = append(listenClients, listen)
		}
	}
	parts := []string{hint.ShellLine("etcd", "--name", s.Name), hint.ShellLine("--data-dir", s.DataDir)}
	if s.WALDir != "" { // without it, etcd would start without the restored log, under another cluster ID
		parts = append(parts, hint.ShellLine("--wal-dir", s.WALDir))
	}
	return append(parts,
		hint.ShellLine("--initial-cluster", s.InitialCluster),
		"--initial-cluster-state existing",
		hint.ShellLine("--initial-advertise-peer-urls", strings.Join(s.PeerURLs, ",")),
		hint.ShellLine("--listen-peer-urls", strings.Join(listenPeers, ",")),
		hint.ShellLine("--advertise-client-urls", strings.Join(clients, ",")),
		hint.ShellLine("--listen-client-urls", strings.Join(listenClients, ",")),
	)
}
