package node_test

import (
	"context"
	"crypto/x509"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded/issuer"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// reissue replaces the certificate of the machine. Its etcd uses the new one from the next connection on.
func (m *machine) reissue(lifetime time.Duration, address string) {
	cert := certificate(m.name)
	cert.NotAfter, cert.IPAddresses = time.Now().Add(lifetime), []net.IP{net.ParseIP(address)}
	must(m.t, m.ca.Issue(cert, m.root+pki+"server.crt", m.root+pki+"server.key"))
}

func TestBadCertificatesLeadToNoRestore(t *testing.T) {
	if !isolated(t) {
		return
	}
	all := newCluster(t, 2, false, "heartbeat-interval=500", "election-timeout=5000") // calm, because no member stops
	m, other := all[0], all[1]
	m.want(0, save)
	other.reissue(-time.Minute, other.address)
	m.refuses("node rejoin --yes", "TLS handshake", "!restore")

	m.reissue(-time.Minute, m.address)
	m.refuses("node start --yes", "server.crt expired on", "-CAkey CA_KEY", "!kubeadm certs renew") // it would end without the key
	m.write(pki+"ca.key", "key")
	for _, command := range []string{restore, "node rejoin --yes", "node start --yes"} {
		m.refuses(command, "server.crt expired on", "kubeadm certs renew all", "!--force", "!node restore", "!node stop")
	}
	m.want(0, "node start --dry-run --force", "warning: this node cannot work with its certificates")

	m.reissue(time.Hour, "10.0.0.9")
	m.refuses("node start --yes", "is not valid for "+m.address, "subjectAltName=IP:"+m.address, "member update cp1", "!certs renew")
}

// awaitWarning waits until health prints the texts, whatever its verdict is.
func (m *machine) awaitWarning(flags string, texts ...string) {
	m.t.Helper()
	etcdtest.Until(m.t, strings.Join(texts, ", "), func(context.Context) bool {
		_, _, out := m.run("health --sample 0 --max-latency 1m --command-timeout 3s " + flags)
		return hasAll(out, texts)
	})
}

func TestLongAPeerCertificateThatNoMemberWouldAcceptIsAWarning(t *testing.T) {
	need.SecondTier(t)
	if !isolatedWith(t, reference.Etcd36) {
		return
	}
	m := newCluster(t, 2, false)[0]
	m.whileStopped(func() {
		m.write(pki+"peer.crt", m.read(pki+"server.crt"))
		m.write(pki+"peer.key", m.read(pki+"server.key"))
		m.setFlag("peer-cert-file", pki+"peer.crt")
		m.setFlag("peer-key-file", pki+"peer.key")
	})
	m.awaitWarning("", "HEALTHY: ", "!UNHEALTHY", "!peer certificate")

	onlyForServers := certificate(m.name)
	onlyForServers.ExtKeyUsage, onlyForServers.IPAddresses = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, []net.IP{net.ParseIP(m.address)}
	must(t, m.ca.Issue(onlyForServers, m.root+pki+"peer.crt", m.root+pki+"peer.key"))
	m.awaitWarning("", "DEGRADED", "2 of 2 voters alive", "peer.crt lacks the usage clientAuth", "do not restart")
	m.awaitWarning("--upgrade-to 3.7", "NOT READY", "peer.crt lacks the usage clientAuth")

	m.write(pki+"peer.crt", m.read(pki+"server.crt"))
	m.awaitWarning("", "DEGRADED", "are not a certificate and its key")
	m.write(pki+"peer.key", m.read(pki+"server.key"))
	m.awaitWarning("", "HEALTHY: ", "!UNHEALTHY", "!peer certificate")
}

// replaceCA gives all machines a new CA, and a certificate from it in NAME.crt.
func replaceCA(t *testing.T, all []*machine, caFile, name string) {
	var ca issuer.CA
	authority, dir := certificate("ca"), t.TempDir()
	authority.IsCA, authority.BasicConstraintsValid, authority.KeyUsage = true, true, x509.KeyUsageCertSign
	must(t, ca.Issue(authority, dir+"/ca.crt", dir+"/ca.key"))
	text, err := os.ReadFile(dir + "/ca.crt")
	must(t, err)
	for _, m := range all {
		cert := certificate(m.name)
		for _, peer := range all {
			cert.IPAddresses = append(cert.IPAddresses, net.ParseIP(peer.address))
		}
		m.write(pki+caFile, string(text))
		must(t, ca.Issue(cert, m.root+pki+name+".crt", m.root+pki+name+".key"))
	}
}

func TestLongAReplacedCAEndsByThePrintedRestarts(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	replaceCA(t, all, "ca.crt", "server")
	procedure := []string{"still has the old CA", "on each node in turn, restart", "no quorum", distro.ForcedRestartCommand, "!has not expired"}
	all[0].awaitWarning("", procedure...)

	for i, m := range all {
		m.want(0, restart+" --force")
		if i == 0 { // it cannot connect to the others
			m.awaitWarning("", procedure...)
		}
	}
	all[0].awaitWarning("", "HEALTHY: ", "!UNHEALTHY", "3 of 3")
}

func TestLongAReplacedCAOfThePeersIsAWarning(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 2, false)
	replaceCA(t, all, "peer-ca.crt", "peer")
	for _, m := range all {
		m.whileStopped(func() {
			m.setFlag("peer-trusted-ca-file", pki+"peer-ca.crt")
			m.setFlag("peer-cert-file", pki+"peer.crt")
			m.setFlag("peer-key-file", pki+"peer.key")
		})
	}
	all[0].awaitWarning("", "HEALTHY: ", "!UNHEALTHY", "2 of 2")
	replaceCA(t, all, "peer-ca.crt", "peer")
	all[0].awaitWarning("", "DEGRADED", "2 of 2 voters alive", "still has the old CA", "peer-ca.crt", "on each node in turn, restart")
}
