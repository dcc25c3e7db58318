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

func TestAConfigurationFileIsReadLikeFlags(t *testing.T) {
	t.Parallel()
	node, err := distro.Discover(fstest.MapFS{"etc/etcd/etcd.conf.yml": {Data: []byte(
		"name: a\nlisten-client-urls: http://127.0.0.1:2379\nquota-backend-bytes: 8589934592\nlog-outputs:\n  - stderr\n  - /log/etcd.log\n",
	)}}, "")
	if quota := node.EtcdFlags["quota-backend-bytes"]; err != nil || node.LogFile() != "/log/etcd.log" || quota != "8589934592" {
		t.Errorf("log file %q, quota %q: %v", node.LogFile(), quota, err)
	}
	if got := node.ToCompact(); !strings.Contains(got, "--auto-compaction-mode periodic") {
		t.Errorf("etcd 3.5 would not start after this advice: %s", got)
	}
}
