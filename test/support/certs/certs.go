// Package certs creates certificates for tests: an authority, and the servers and
// clients that it signs.
package certs

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded/issuer"
)

// CA is a certificate authority that lives as long as a test.
type CA struct {
	File string // its certificate, PEM

	dir    string
	issuer issuer.CA
}

// Pair is a certificate and its key, each in a PEM file.
type Pair struct{ CertFile, KeyFile string }

// NewCA makes an authority in a temporary folder of the test.
func NewCA(t testing.TB) *CA {
	t.Helper()
	ca := &CA{dir: t.TempDir()}
	ca.File = ca.issue(t, "ca", &x509.Certificate{
		Subject:   pkix.Name{CommonName: "etcdkit test CA"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign, BasicConstraintsValid: true, IsCA: true,
	}).CertFile
	return ca
}

// Server makes a certificate for a server on loopback, good for client use
// too: etcd's peers are both at once.
func (ca *CA) Server(t testing.TB) Pair {
	t.Helper()
	return ca.issue(t, "server", &x509.Certificate{
		Subject:     pkix.Name{CommonName: "localhost"},
		NotBefore:   time.Now().Add(-time.Hour),
		NotAfter:    time.Now().Add(24 * time.Hour),
		DNSNames:    []string{"localhost"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
}

// Client makes a client certificate for the common name, which etcd takes as
// the user's name where authentication is on.
func (ca *CA) Client(t testing.TB, commonName string) Pair {
	t.Helper()
	return ca.issue(t, "client-"+commonName, &x509.Certificate{
		Subject:     pkix.Name{CommonName: commonName},
		NotBefore:   time.Now().Add(-time.Hour),
		NotAfter:    time.Now().Add(24 * time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
}

// Expired makes a server certificate whose time is over.
func (ca *CA) Expired(t testing.TB) Pair {
	t.Helper()
	return ca.issue(t, "expired", &x509.Certificate{
		Subject:     pkix.Name{CommonName: "localhost"},
		NotBefore:   time.Now().Add(-48 * time.Hour),
		NotAfter:    time.Now().Add(-24 * time.Hour),
		DNSNames:    []string{"localhost"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})
}

// ClientConfig returns a TLS configuration that trusts the authority alone,
// and shows the pairs given.
func (ca *CA) ClientConfig(t testing.TB, pairs ...Pair) *tls.Config {
	t.Helper()
	pool := x509.NewCertPool()
	pool.AddCert(ca.issuer.Cert)
	cfg := &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	for _, p := range pairs {
		cert, err := tls.LoadX509KeyPair(p.CertFile, p.KeyFile)
		if err != nil {
			t.Fatal(err)
		}
		cfg.Certificates = append(cfg.Certificates, cert)
	}
	return cfg
}

// issue signs the template and writes the pair to a folder of its own. The
// first one issued is the authority itself.
func (ca *CA) issue(t testing.TB, name string, template *x509.Certificate) Pair {
	t.Helper()
	if template.KeyUsage == 0 {
		template.KeyUsage = x509.KeyUsageDigitalSignature
	}
	dir, err := os.MkdirTemp(ca.dir, name+"-*")
	if err != nil {
		t.Fatal(err)
	}
	pair := Pair{CertFile: filepath.Join(dir, name+".crt"), KeyFile: filepath.Join(dir, name+".key")}
	if err := ca.issuer.Issue(template, pair.CertFile, pair.KeyFile); err != nil {
		t.Fatal(err)
	}
	return pair
}
