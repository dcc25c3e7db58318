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
