package distro_test

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/internal/distro"
)

// Without the variable, the script finds no pod, and the next step moves the data of a running etcd.
func TestRKE2IsStoppedInItsOwnDataDirectory(t *testing.T) {
	t.Parallel()
	root := fstest.MapFS{"etc/rancher/rke2/config.yaml": {Data: []byte("data-dir: /data/rke2\n")}}
	for _, name := range []string{"server-ca.crt", "client.crt", "client.key"} {
		root["data/rke2/server/tls/etcd/"+name] = &fstest.MapFile{Data: []byte("pem")}
	}
	node, err := distro.Discover(root, "rke2")
	if want := "RKE2_DATA_DIR=/data/rke2 rke2-killall.sh"; err != nil || node.Advice.Stop != want {
		t.Errorf("got %q, %v; want %q", node.Advice.Stop, err, want)
	}
}

func TestTheDataDirectoryOfK3sInItsUnit(t *testing.T) {
	t.Parallel()
	for _, unit := range []string{"Environment=K3S_DATA_DIR=/data/k3s\nExecStart=/bin/k3s server", "ExecStart=/bin/k3s server --data-dir /data/k3s"} {
		root := fstest.MapFS{"etc/systemd/system/k3s.service": {Data: []byte("[Service]\n" + unit)}}
		for _, name := range []string{"server-ca.crt", "client.crt", "client.key"} {
			root["data/k3s/server/tls/etcd/"+name] = &fstest.MapFile{Data: []byte("pem")}
		}
		node, err := distro.Discover(root, "k3s")
		steps := slices.Concat(node.Advice.Encrypt, node.Advice.Rewrite, node.Advice.Restore).String()
		for _, command := range []string{"enable", "status", "rotate-keys", "k3s server"} {
			if !strings.Contains(strings.ReplaceAll(steps, "=", " "), command+" --data-dir /data/k3s") {
				t.Errorf("%s: %s lacks the directory (%v):\n%s", unit, command, err, steps)
			}
		}
	}
}
