package thisnode

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

func TestEtcdIsNotRestartedJustAfterABoot(t *testing.T) {
	t.Parallel()
	for uptime, want := range map[time.Duration]string{5 * time.Second: "wait a minute", time.Hour: distro.RestartCommand} {
		f := Facts{Node: factstest.KubeadmNode(factstest.PeerOf(0)), State: Silent, Now: time.Now(), isStopped: true, manifest: "kind: Pod"}
		f.Node.SettingsFiles, f.Drift.kubelet.booted = []string{f.Node.Etcd.Manifest()}, f.Now.Add(-uptime)
		if got := Judge(f).Advice.String(); !strings.Contains(got, want) {
			t.Errorf("after %s: got %q, want %q", uptime, got, want)
		}
	}
}
