package distro_test

import (
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestFilesAreFoundWhileNothingRuns(t *testing.T) {
	t.Parallel()
	for unit, files := range map[string][]string{
		"k0scontroller": {
			"var/lib/k0s/pki/etcd/ca.crt", "var/lib/k0s/pki/etcd/server.{crt,key}",
			"etc/k0s/k0s.yaml\nspec:\n  api:\n    extraArgs: {encryption-provider-config: /etc/keys, v: 2}\n# encryption-provider-config: /old",
		},
		"k3s": {
			"var/lib/rancher/k3s/server/tls/etcd/server-ca.crt", "var/lib/rancher/k3s/server/tls/etcd/client.{crt,key}",
			"etc/rancher/k3s/config.yaml\nkube-apiserver-arg:\n- \"encryption-provider-config=/etc/keys\"",
		},
		"etcd": {"etc/systemd/system/kube-apiserver.service\nExecStart=/bin/kube-apiserver --encryption-provider-config=/etc/keys"},
	} {
		path := "etc/systemd/system/" + unit + ".service"
		n, err := distro.Discover(node(append(files, "etc/keys", "etc/flags",
			path+"\nEnvironmentFile=-/etc/flags\nExecStart=/bin/"+unit+" --listen-client-urls=http://127.0.0.1:2379")...), "")
		for _, want := range []string{"/etc/keys", "/etc/flags", "/" + path} {
			if !slices.Contains(n.Files, want) {
				t.Errorf("%s: %q lacks %s: %v", unit, n.Files, want, err)
			}
		}
	}
}
