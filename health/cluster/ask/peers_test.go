package ask

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

// gatherPeers gives each member the result of a ping of its peer URL. Only the URLs in served answer.
func gatherPeers(t *testing.T, f *cluster.Facts, served ...string) {
	access := Access{
		Local:     f.Local,
		Handshake: func(context.Context, string) ([]cluster.Certificate, error) { return nil, io.EOF },
		Ping: func(_ context.Context, url string) error {
			switch {
			case slices.Contains(served, url):
				return nil
			case strings.HasSuffix(url, ":2379"):
				return context.DeadlineExceeded
			}
			return io.EOF
		},
	}
	for i, m := range f.Members {
		p := &probe{Member: m}
		p.Peers = p.peers(t.Context(), access, nil)
		p.Waiting = p.isWaiting(t.Context(), access)
		f.Members[i] = p.Member
	}
}

func TestWithoutQuorumTheListedPeerURLsComeBack(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ listed, served string }{
		"another scheme":  {"http://HOST:2380", "https://HOST:2380"},
		"another address": {"http://old-HOST:2380", "http://HOST:2380"},
	} {
		f := factstest.Sound()
		var served []string
		for i := range f.Members {
			m := &f.Members[i]
			if i > 0 {
				factstest.Down(m)
				m.Cause = cluster.CauseHung
			}
			m.PeerURLs = []string{strings.ReplaceAll(tc.listed, "HOST", m.Name)}
			served = append(served, strings.ReplaceAll(tc.served, "HOST", m.Name))
		}
		f.Members[0].Status.LeaderID = 0
		f.Members[0].Reads = &cluster.Reads{Error: "deadline exceeded"}
		gatherPeers(t, &f, served...)
		problems := verdict.Judge(f, cluster.Options{}).Problems
		if len(problems) != 4 || !strings.HasPrefix(problems[0].Advice.String(), "etcd runs on b and c") {
			t.Errorf("%s: want the quorum and a problem of each member, got %+v", name, problems)
		}
		for _, p := range problems {
			if !strings.Contains(p.Advice.String(), "--listen-peer-urls the scheme and the address that the member list has") {
				t.Errorf("%s: %s: the next step is %q", name, p.Evidence, p.Advice.String())
			}
		}
	}
}
