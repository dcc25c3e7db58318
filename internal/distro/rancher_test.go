package distro_test

import (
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
