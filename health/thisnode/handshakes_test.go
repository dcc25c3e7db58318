package thisnode

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestAnUnknownErrorOfAPeerConnectionIsQuoted(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for failure, isQuoted := range map[string]bool{"Forbidden": true, "dial tcp 10.0.0.2:2380: connect: connection refused": false, "EOF": false} {
		line := etcdlog.Record{Time: now, Text: `{"level":"warn","ts":"2026-03-01T12:00:00Z","msg":"` + proberWarning + `","error":"` + failure + `"}`}
		f := Facts{State: Silent, handshakes: failedHandshakesIn([]etcdlog.Run{slices.Repeat(etcdlog.Run{line}, minProbes)}, now)}
		if found := f.peerConnections(); isQuoted != (len(found) == 1 && strings.HasSuffix(found[0].Evidence, failure)) {
			t.Errorf("%s: got %v", failure, found)
		}
	}
}

func TestOneRejectionForcesNoRestart(t *testing.T) {
	t.Parallel()
	node := distro.Node{
		Etcd: distro.Service{Manager: distro.Kubelet}, DataDir: "/var/lib/etcd", PeerURLs: []string{"https://10.0.0.1:2380"},
		EtcdFlags: distro.Settings{"peer-trusted-ca-file": "/ca.crt"},
	}
	for rejecting, want := range map[string]string{"cp3": distro.RestartCommand, "cp2 cp3": distro.ForcedRestartCommand} {
		f := Facts{Node: node, HasQuorum: true, Rejections: Rejections{AtPeerPort: strings.Fields(rejecting)}, trust: trust{passesAsPeer: true}}
		if got := f.LoadCA()[1].Command; got != want {
			t.Errorf("rejected by %s: got %q, want %q", rejecting, got, want)
		}
	}
}
