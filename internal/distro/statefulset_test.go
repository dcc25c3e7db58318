package distro_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestPodOf(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ host, apiServer, want string }{
		{"my-etcd-10.peers.shop.svc.cluster.local", "", "kubectl -n shop my-etcd my-etcd-10"},
		{"etcd-1.etcd.shop.svc", "", "kubectl -n shop etcd etcd-1"},
		{"etcd-1.etcd", "10.96.0.1", "kubectl etcd etcd-1"},
		{"etcd-1.lan", "", ""},
		{"etcd-1.example.com", "10.96.0.1", ""},
		{"etcd-1.shop.svc", "10.96.0.1", ""}, // a Service
		{"etcd.etcd.shop.svc", "10.96.0.1", ""},
		{"10.0.0.1", "10.96.0.1", ""},
	} {
		got := ""
		if pod := distro.PodOf([]string{"https://" + c.host + ":2380"}, func(string) string { return c.apiServer }); pod != nil {
			got = strings.Join(pod.Kubectl(pod.StatefulSet, pod.Name), " ")
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.host, got, c.want)
		}
	}
}
