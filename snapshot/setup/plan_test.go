package setup

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestWhichAccessSettingsAreShared(t *testing.T) {
	t.Parallel()
	atAWS := Settings{"s3-region": {"eu"}, "s3-sse": {"s3"}, "s3-proxy": {"none"}, "node-files": {"true"}}
	elsewhere := Settings{"s3-endpoint": {"https://a"}, "s3-region": {"eu"}, "s3-sse": {"s3"}}
	for _, tc := range []struct {
		url          string
		given, first Settings
		want         string
	}{
		{"s3://first/lab/", nil, atAWS, "s3-proxy s3-region s3-sse"},
		{"s3://other/", nil, atAWS, "s3-proxy"},
		{"s3://other/", nil, elsewhere, "s3-endpoint s3-region"},
		{"s3://first/lab/", Settings{"s3-endpoint": {"https://b"}}, elsewhere, "s3-endpoint"},
		{"azblob://first/", nil, elsewhere, ""},
		{"/backups/", nil, elsewhere, ""},
	} {
		p, err := New(Request{URL: tc.url, Given: tc.given})
		if err != nil {
			t.Fatal(err)
		}
		p.ShareStore("s3://first/prod/", tc.first)
		if got := strings.Join(slices.Sorted(maps.Keys(p.Settings)), " "); got != tc.want {
			t.Errorf("%s beside %v: got %q, want %q", tc.url, tc.first, got, tc.want)
		}
	}
}

func TestWhetherANodeBelongsToACluster(t *testing.T) {
	t.Parallel()
	member := distro.Node{Endpoints: []string{"https://127.0.0.1:2379"}, PeerURLs: []string{"https://10.0.0.1:2380"}}
	alone := distro.Node{Endpoints: member.Endpoints, PeerURLs: []string{"http://localhost:2380"}}
	balancer := []string{"https://lb:2379"}
	for name, tc := range map[string]struct {
		node    distro.Node
		cluster Cluster
		want    bool
	}{
		"its endpoint":              {member, Cluster{Endpoints: []string{"127.0.0.1:2379"}, IsFurther: true}, true},
		"behind a load balancer":    {member, Cluster{Endpoints: balancer, PeerURLs: member.PeerURLs, IsFurther: true}, true},
		"other members":             {member, Cluster{Endpoints: balancer, PeerURLs: []string{"https://10.0.1.1:2380"}}, false},
		"the same loopback address": {alone, Cluster{Endpoints: balancer, PeerURLs: alone.PeerURLs, IsFurther: true}, false},
		"no evidence":               {alone, Cluster{Endpoints: balancer}, true},
	} {
		if got := tc.cluster.has(tc.node); got != tc.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
