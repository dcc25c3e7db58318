package node_test

import (
	"net"
	"testing"
	"time"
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
	all := newCluster(t, 2, false)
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
