package ask

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/url"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

// This file looks at a TLS port without leaving a trace. etcd logs a certificate that it refuses, or an alert, like the
// fault of a peer. For a caller that hangs up, it logs nothing, or EOF in older versions.

// A greeting is the result of a handshake.
type greeting struct {
	chain   []*x509.Certificate // of the server, even if it is invalid
	refusal error               // why one side would refuse the other
}

// errMayAccept means that only the server knows whether the host names in a certificate fit the caller.
var errMayAccept = errors.New("the client certificate has host names, but no address")

// greet returns an error only if the server has sent no certificate.
func greet(ctx context.Context, cfg *tls.Config, dial func(ctx context.Context, network, addr string) (net.Conn, error), u *url.URL) (g greeting, _ error) {
	conn, err := dial(ctx, "tcp", u.Host)
	if err != nil {
		return g, err
	}
	defer conn.Close()
	conf := cmp.Or(cfg.Clone(), &tls.Config{MinVersion: tls.VersionTLS12})
	conf.ServerName = cmp.Or(conf.ServerName, u.Hostname())
	conf.InsecureSkipVerify, conf.VerifyConnection = true, nil
	conf.VerifyPeerCertificate = func(raw [][]byte, _ [][]*x509.Certificate) (err error) {
		g.chain, err = parseChain(raw)
		if len(g.chain) > 0 && (cfg == nil || !cfg.InsecureSkipVerify) {
			g.refusal = verify(g.chain, conf)
		}
		return err
	}
	conf.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair := clientPair(cfg)
		g.refusal = cmp.Or(g.refusal, expectedRefusal(request, pair, conn.LocalAddr()))
		if g.refusal != nil {
			_ = conn.Close() // so that no alert is sent
		}
		return pair, g.refusal
	}
	err = tls.Client(conn, conf).HandshakeContext(ctx)
	if len(g.chain) == 0 {
		return g, err
	}
	return g, nil
}

func verify(chain []*x509.Certificate, cfg *tls.Config) error {
	opts := x509.VerifyOptions{DNSName: cfg.ServerName, Roots: cfg.RootCAs, Intermediates: x509.NewCertPool()}
	for _, issuer := range chain[1:] {
		opts.Intermediates.AddCert(issuer)
	}
	_, err := chain[0].Verify(opts)
	return err
}

// clientPair returns the certificate that the caller would send, with its Leaf, or nil.
func clientPair(cfg *tls.Config) *tls.Certificate {
	var pair *tls.Certificate
	switch {
	case cfg == nil:
	case cfg.GetClientCertificate != nil:
		pair, _ = cfg.GetClientCertificate(&tls.CertificateRequestInfo{}) // the client reports an unreadable file
	case len(cfg.Certificates) > 0:
		pair = &cfg.Certificates[0]
	}
	if pair == nil || len(pair.Certificate) == 0 {
		return nil
	}
	leaf, err := x509.ParseCertificate(pair.Certificate[0])
	if err != nil {
		return nil
	}
	parsed := *pair
	parsed.Leaf = leaf
	return &parsed
}

// expectedRefusal makes the checks of a peer port, which also compares the names in a certificate with the address of the
// caller. Source: checkCertSAN in client/pkg/transport/listener_tls.go of etcd.
func expectedRefusal(request *tls.CertificateRequestInfo, pair *tls.Certificate, from net.Addr) error {
	if pair == nil {
		return errors.New("the server requires a client certificate")
	}
	host, _, _ := net.SplitHostPort(from.String()) // another kind of address matches none
	leaf, now := pair.Leaf, time.Now()
	switch {
	case request.SupportsCertificate(pair) != nil:
		return errors.New("the server does not trust the CA of the client certificate")
	case now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) || !etcd.Permits(leaf, x509.ExtKeyUsageClientAuth):
		return errors.New("the client certificate is not valid")
	case len(leaf.IPAddresses) > 0 && !slices.ContainsFunc(leaf.IPAddresses, net.ParseIP(host).Equal):
		return errors.New("the client certificate lacks the address of this host")
	case len(leaf.IPAddresses) == 0 && len(leaf.DNSNames) > 0:
		return errMayAccept
	}
	return nil
}

// CheckPeerAccess returns an error if a request to a peer URL would fail in its handshake. It is for a caller that has only
// the certificates of a client, whose failure says nothing about the members.
func CheckPeerAccess(ctx context.Context, cfg *tls.Config, dial func(ctx context.Context, network, addr string) (net.Conn, error), peerURL string) error {
	u, err := url.Parse(peerURL)
	if err != nil || u.Scheme != "https" {
		return err
	}
	g, err := greet(ctx, cfg, dial, u)
	if err != nil || errors.Is(g.refusal, errMayAccept) {
		return err
	}
	return g.refusal
}
