package etcd_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

type peerAnswer struct{ cluster, body string }

func (a peerAnswer) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{Header: http.Header{"X-Etcd-Cluster-Id": {a.cluster}}, Body: io.NopCloser(strings.NewReader(a.body))}, nil
}

func FuzzAskPeer(f *testing.F) {
	f.Add("c1", `[{"id":1,"peerURLs":["http://a:2380"]}]`)
	f.Add("c1", `[{"id":1},{"id":"x"}]`)
	f.Add("", "[]")
	f.Fuzz(func(t *testing.T, cluster, body string) {
		got, err := etcd.AskPeer(t.Context(), peerAnswer{cluster, body}, "http://peer")
		if (err != nil && len(got.Members) > 0) || (err == nil && cluster == "") {
			t.Errorf("got %+v, %v; want a whole answer of etcd, or only an error", got, err)
		}
	})
}

func TestANodeIsCalledByItsHostOnlyIfItsNameLeadsElsewhere(t *testing.T) {
	t.Parallel()
	member := func(id uint64, name, peer, client string) etcd.RosterMember {
		return etcd.RosterMember{ID: id, Name: name, PeerURLs: []string{"https://" + peer + ":2380"}, ClientURLs: []string{"https://" + client + ":2379"}}
	}
	for name, tc := range map[string]struct {
		m, other etcd.RosterMember
		want     string
	}{
		"the owner of copied data": {member(1, "cp2", "a", "b"), member(2, "cp2", "b", "b"), "a"},
		"the node of the copy":     {member(2, "cp2", "b", "b"), member(1, "cp2", "a", "b"), "cp2"},
		"it has never started":     {member(1, "", "a", ""), member(2, "cp2", "b", "b"), "a"},
		"a shared client URL":      {member(1, "cp1", "a", "lb"), member(2, "cp2", "b", "lb"), "cp1"},
		"its peer URL has changed": {member(1, "cp1", "a", "lb"), member(1, "cp1", "old", "lb"), "cp1"},
	} {
		if got := tc.m.Node([]etcd.RosterMember{tc.m, tc.other}); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
