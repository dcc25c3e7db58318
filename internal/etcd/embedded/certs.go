package embedded

import (
	"crypto/x509"
	"errors"
	"net"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded/issuer"
)

// Certs are the throwaway certificates of a cluster, in a private folder.
type Certs struct{ Dir string }

func (c Certs) path(name string) string { return filepath.Join(c.Dir, name) }

// ClientFiles returns the files that a client needs.
func (c Certs) ClientFiles() (ca, cert, key string) {
	return c.path("ca.crt"), c.path("client.crt"), c.path("client.key")
}

// Require makes a member serve only clients that have a certificate of the CA.
func (c Certs) Require(cfg *embed.Config) {
	info := &cfg.ClientTLSInfo
	info.TrustedCAFile, info.CertFile, info.KeyFile = c.path("ca.crt"), c.path("server.crt"), c.path("server.key")
	info.ClientCertAuth = true
	cfg.ListenClientUrls[0].Scheme, cfg.AdvertiseClientUrls[0].Scheme = "https", "https"
}

// Create writes a CA, a certificate for servers on loopback, and one for the user root.
func (c Certs) Create() error {
	ca, server, client := newCertificate("playground CA"), newCertificate("localhost"), newCertificate("root")
	ca.IsCA, ca.KeyUsage = true, x509.KeyUsageCertSign
	server.DNSNames, server.IPAddresses = []string{"localhost"}, []net.IP{net.IPv4(127, 0, 0, 1)}
	server.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} // etcd's HTTP gateway is a client
	client.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	var authority issuer.CA
	issue := func(name string, cert *x509.Certificate) error {
		return authority.Issue(cert, c.path(name+".crt"), c.path(name+".key"))
	}
	if err := issue("ca", ca); err != nil {
		return err
	}
	return errors.Join(issue("server", server), issue("client", client))
}

func newCertificate(commonName string) *x509.Certificate {
	now := time.Now()
	cert := &x509.Certificate{
		NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(1, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, BasicConstraintsValid: true,
	}
	cert.Subject.CommonName = commonName
	return cert
}
