package health

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

// Certificate is a certificate in use at a URL.
type Certificate struct {
	URL      string    `json:"url"`
	Use      string    `json:"use"` // server, peer, client
	Subject  string    `json:"subject"`
	NotAfter time.Time `json:"notAfter"`
	Issuer   string    `json:"issuer"`

	wrongHost  string // the hosts that it names, if not that of the URL
	lacksUsage string // that a peer needs
	authority  string // identifies the key of the issuer; "" if it is self-signed
}

// The uses of the caller's own certificate, and of one at a peer URL.
const (
	certClient = "client"
	certPeer   = "peer"
)

// handshakes returns the certificates at the member's client and peer URLs, whether its peer URLs
// answer, and an error for each URL whose certificates it could not read.
func (p *probe) handshakes(ctx context.Context, doors Doors, opts Options) (certs []Certificate, peers []Peer, failures []error) {
	peerURLs := p.likelyPeerURLs(doors.Local)
	urls := slices.DeleteFunc(slices.Concat([]string{p.Endpoint}, p.ClientURLs, p.PeerURLs, peerURLs), func(u string) bool {
		return !strings.HasPrefix(u, "https://")
	})
	slices.Sort(urls)
	urls = slices.Compact(urls)
	if len(urls) > 0 && doors.Handshake == nil {
		return nil, nil, []error{errNotWanted}
	}
	found := make([][]Certificate, len(urls))
	errs := make([]error, len(urls))
	var wg sync.WaitGroup
	for i, u := range urls {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, opts.timeout())
			defer cancel()
			found[i], errs[i] = doors.Handshake(ctx, u)
		})
	}
	wg.Wait()
	tried := map[string]error{}
	for i, u := range urls {
		tried[u] = errs[i]
		if errs[i] != nil {
			failures = append(failures, errs[i])
			continue
		}
		for _, c := range found[i] {
			if (slices.Contains(p.PeerURLs, u) || slices.Contains(peerURLs, u)) && c.Use == "server" {
				c.Use = certPeer
			}
			certs = append(certs, c)
		}
	}
	return certs, p.peers(ctx, doors, tried), failures
}

// examineSilent reads the certificates of a member that did not answer, and tries its peer URLs,
// because they can show the cause. Certificates that it cannot read are a gap only if they are
// required: most members that do not answer are down.
func (p *probe) examineSilent(ctx context.Context, doors Doors, opts Options) {
	if doors.Handshake == nil || !p.Asked() {
		return
	}
	opts.Timeout = min(opts.timeout(), unreachableTimeout)
	var failures []error
	p.Certs, p.Peers, failures = p.handshakes(ctx, doors, opts)
	p.Waiting = p.isWaiting(ctx, doors)
	if !slices.Contains(opts.Require, KindCerts) {
		return
	}
	for _, err := range failures {
		p.gap(KindCerts, "%v", err)
	}
}

// unreachableTimeout limits the handshakes with a member that did not answer before.
const unreachableTimeout = 2 * time.Second

// Handshaker returns a Doors.Handshake that connects with dial and cfg. It does not verify the
// server's certificates, because it has to read expired ones too.
func Handshaker(cfg *tls.Config, dial func(ctx context.Context, network, addr string) (net.Conn, error)) func(context.Context, string) ([]Certificate, error) {
	return func(ctx context.Context, target string) ([]Certificate, error) {
		u, err := url.Parse(target)
		if err != nil {
			return nil, fmt.Errorf("read certificate: %w", err)
		}
		var chain []*x509.Certificate
		conf := &tls.Config{MinVersion: tls.VersionTLS12}
		if cfg != nil {
			conf = cfg.Clone()
		}
		conf.InsecureSkipVerify = true
		conf.VerifyConnection = nil
		conf.VerifyPeerCertificate = func(raw [][]byte, _ [][]*x509.Certificate) error {
			chain, err = parseChain(raw)
			return err
		}
		if conf.ServerName == "" {
			conf.ServerName = u.Hostname()
		}
		conn, dialErr := dial(ctx, "tcp", u.Host)
		if dialErr == nil {
			dialErr = errors.Join(tls.Client(conn, conf).HandshakeContext(ctx), conn.Close())
		}
		// A server can refuse the connection after it sent its certificate: peer URLs refuse
		// client certificates.
		if len(chain) == 0 {
			return nil, fmt.Errorf("read certificate of %s: %w", target, dialErr)
		}
		return append(serverCertificate(target, u.Hostname(), chain), clientCertificates(target, conf)...), nil
	}
}

func parseChain(raw [][]byte) ([]*x509.Certificate, error) {
	var chain []*x509.Certificate
	for _, der := range raw {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("parse certificate: %w", err)
		}
		chain = append(chain, c)
	}
	return chain, nil
}

// serverCertificate returns the server's certificate, with the expiry of the certificate in the
// chain that expires first.
func serverCertificate(target, host string, chain []*x509.Certificate) []Certificate {
	leaf := chain[0]
	c := certificate(target, "server", leaf)
	if leaf.VerifyHostname(host) != nil {
		names := slices.Clone(leaf.DNSNames)
		for _, ip := range leaf.IPAddresses {
			names = append(names, ip.String())
		}
		c.wrongHost = "it names " + oneLine(cmp.Or(strings.Join(names, ", "), "no host"))
	}
	switch {
	case !etcd.Permits(leaf, x509.ExtKeyUsageServerAuth):
		c.lacksUsage = "serverAuth"
	case !etcd.Permits(leaf, x509.ExtKeyUsageClientAuth):
		c.lacksUsage = "clientAuth"
	}
	if leaf.CheckSignature(leaf.SignatureAlgorithm, leaf.RawTBSCertificate, leaf.Signature) != nil {
		c.authority = c.Issuer + string(leaf.AuthorityKeyId)
	}
	for _, issuer := range chain[1:] {
		if issuer.NotAfter.Before(c.NotAfter) {
			c.NotAfter, c.Subject = issuer.NotAfter.UTC(), issuer.Subject.String()
		}
	}
	return []Certificate{c}
}

// clientCertificates returns the certificates that the caller would send.
func clientCertificates(target string, cfg *tls.Config) []Certificate {
	pairs := cfg.Certificates
	if cfg.GetClientCertificate != nil {
		if pair, err := cfg.GetClientCertificate(&tls.CertificateRequestInfo{}); err == nil && pair != nil {
			pairs = []tls.Certificate{*pair}
		}
	}
	var out []Certificate
	for _, pair := range pairs {
		if len(pair.Certificate) == 0 {
			continue
		}
		if c, err := x509.ParseCertificate(pair.Certificate[0]); err == nil {
			out = append(out, certificate(target, certClient, c))
		}
	}
	return out
}

func certificate(target, use string, c *x509.Certificate) Certificate {
	return Certificate{
		URL: target, Use: use, Subject: c.Subject.String(), Issuer: c.Issuer.String(), NotAfter: c.NotAfter.UTC(),
	}
}
