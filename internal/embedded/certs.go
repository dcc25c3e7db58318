package embedded

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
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
	caKey, err := c.issue("ca", ca, ca, nil)
	if err != nil {
		return err
	}
	if _, err := c.issue("server", server, ca, caKey); err != nil {
		return err
	}
	_, err = c.issue("client", client, ca, caKey)
	return err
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

// issue writes a certificate with a new key, and returns the key. If caKey is nil, the certificate signs itself.
func (c Certs) issue(name string, cert, ca *x509.Certificate, caKey *ecdsa.PrivateKey) (*ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	if caKey == nil {
		caKey = key
	}
	certDER, err := x509.CreateCertificate(rand.Reader, cert, ca, &key.PublicKey, caKey)
	if err != nil {
		return nil, err
	}
	keyDER, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return nil, err
	}
	return key, errors.Join(c.writePEM(name+".crt", "CERTIFICATE", certDER), c.writePEM(name+".key", "EC PRIVATE KEY", keyDER))
}

func (c Certs) writePEM(name, kind string, der []byte) error {
	return os.WriteFile(c.path(name), pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600)
}
