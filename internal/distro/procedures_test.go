package distro_test

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestAdviceNamesTheFileThatMakesEtcdIgnoreFlags(t *testing.T) {
	t.Parallel()
	for flag, want := range map[string]bool{"": false, " --config-file /srv/etcd.yaml": true} {
		node, err := distro.Discover(fstest.MapFS{
			"etc/systemd/system/etcd.service": {Data: []byte("[Service]\nExecStart=/bin/etcd --name a --data-dir /data --listen-client-urls http://127.0.0.1:2379" + flag)},
			"srv/etcd.yaml":                   {Data: []byte("name: a\ndata-dir: /data\nlisten-client-urls: http://127.0.0.1:2379\n")},
		}, "")
		if got := node.ToCompact(); err != nil || strings.Contains(got, "--config-file") != want {
			t.Errorf("with %q: %s (%v)", flag, got, err)
		}
	}
}
