package lookback

import (
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestOpenAccess(t *testing.T) {
	t.Parallel()
	const open = "info m1: clients on the network can read and write all keys without TLS or a login"
	served := &cluster.Reads{Count: 5}
	for name, tc := range map[string]struct {
		advertised, listen string
		reads              *cluster.Reads
		want               string
	}{
		"an address of the network":     {"http://10.0.0.1:2379", "", served, open},
		"loopback":                      {"http://localhost:2379", "", served, ""},
		"a socket":                      {"unix://etcd:2379", "", served, ""},
		"TLS":                           {"https://10.0.0.1:2379", "", served, ""},
		"a login is required":           {"http://10.0.0.1:2379", "", &cluster.Reads{Count: 5, Denied: true}, ""},
		"no read shows a missing login": {"http://10.0.0.1:2379", "", nil, ""},
		"it listens on all addresses":   {"http://127.0.0.1:2379", "http://[::1]:2379, http://0.0.0.0:2379", served, open},
		"a proxy has the address":       {"http://10.0.0.1:2379", "http://127.0.0.1:2379", served, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			report := verdict.Report{Members: []cluster.Member{{Name: "m1", ClientURLs: []string{tc.advertised}, Reads: tc.reads}}}
			wantProblems(t, OpenAccess(report, "m1", distro.Settings{"listen-client-urls": tc.listen}), tc.want)
		})
	}
}

func TestNoFsync(t *testing.T) {
	t.Parallel()
	wantProblems(t, NoFsync("m1", nil), "")
	wantProblems(t, NoFsync("m1", distro.Settings{"unsafe-no-fsync": "false"}), "")
	wantProblems(t, NoFsync("m1", distro.Settings{"unsafe-no-fsync": "", "--unsafe-no-fsync": ""}),
		"info m1: etcd runs with --unsafe-no-fsync: a power failure can destroy its data")
}
