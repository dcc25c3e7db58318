package health_test

import (
	"context"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func TestACheckLeavesNoFailedHandshakeInTheLog(t *testing.T) {
	t.Parallel()
	wantNoTrace(t, reference.Etcd37)
}

func TestLongACheckLeavesNoFailedHandshakeInOlderVersions(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	wantNoTrace(t, reference.Etcd35)
	wantNoTrace(t, reference.Etcd36)
}

// wantNoTrace checks a cluster that is well, and then a member that waits for its peers. The peers have the CA of the
// clients, and then their own.
func wantNoTrace(t *testing.T, program reference.Program) {
	ca := certs.NewCA(t)
	client := ca.Client(t, "root")
	for _, peerCA := range []*certs.CA{ca, certs.NewCA(t)} {
		peer := peerCA.Server(t)
		servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: program, Members: 2, Elections: true, CA: ca, ClientCerts: true, PeerTLS: true, Flags: []string{
			"--log-level=info", "--peer-cert-file", peer.CertFile, "--peer-key-file", peer.KeyFile, "--peer-trusted-ca-file", peerCA.File,
		}})
		m := servers.Members[0]
		check := func(timeouts ...string) {
			before := len(m.Log())
			clitest.Kit(t, append([]string{"health", "--endpoints", m.Endpoint, "--cacert", ca.File, "--cert", client.CertFile, "--key", client.KeyFile}, timeouts...)...)
			for line := range strings.Lines(m.Log()[before:]) {
				if strings.Contains(line, "rejected connection") && (strings.Contains(line, "tls: ") || strings.Contains(line, "x509: ")) {
					t.Errorf("%s has logged %s", program, line)
				}
			}
		}
		check()
		servers.Members[1].Kill()
		before := len(m.Log())
		m.Kill()
		m.Launch()
		etcdtest.Until(t, "the peer port", func(context.Context) bool { return strings.Contains(m.Log()[before:], "serving peer traffic") })
		check("--dial-timeout=1s", "--command-timeout=1s") // nothing answers a client
		m.Kill()
	}
}
