package ask

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// handshakes returns the certificates at the member's client and peer URLs, whether its peer URLs
// answer, and an error for each URL whose certificates it could not read.
func (p *probe) handshakes(ctx context.Context, access Access, opts cluster.Options) (certs []cluster.Certificate, peers []cluster.Peer, failures []error) {
	peerURLs := p.likelyPeerURLs(access.Local)
	urls := slices.DeleteFunc(slices.Concat([]string{p.Endpoint}, p.ClientURLs, p.PeerURLs, peerURLs), func(u string) bool {
		return !strings.HasPrefix(u, "https://")
	})
	slices.Sort(urls)
	urls = slices.Compact(urls)
	if len(urls) > 0 && access.Handshake == nil {
		return nil, nil, []error{errNotWanted}
	}
	found := make([][]cluster.Certificate, len(urls))
	errs := make([]error, len(urls))
	var wg sync.WaitGroup
	for i, u := range urls {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, opts.RequestTimeout())
			defer cancel()
			found[i], errs[i] = access.Handshake(ctx, u)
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
				c.Use = cluster.CertPeer
			}
			certs = append(certs, c)
		}
	}
	return certs, p.peers(ctx, access, tried), failures
}

// examineSilent reads the certificates of a member that did not answer, and tries its peer URLs,
// because they can show the cause. Certificates that it cannot read are a gap only if they are
// required: most members that do not answer are down.
func (p *probe) examineSilent(ctx context.Context, access Access, opts cluster.Options) {
	if access.Handshake == nil || !p.Asked() {
		return
	}
	opts.Timeout = min(opts.RequestTimeout(), unreachableTimeout)
	var failures []error
	p.Certs, p.Peers, failures = p.handshakes(ctx, access, opts)
	p.Waiting = p.isWaiting(ctx, access)
	if !slices.Contains(opts.Require, problem.GroupCerts) {
		return
	}
	for _, err := range failures {
		p.gap(problem.GroupCerts, "%v", err)
	}
}

// unreachableTimeout limits the handshakes with a member that did not answer before.
const unreachableTimeout = 2 * time.Second

// Handshaker returns an Access.Handshake that connects with dial and cfg. It does not verify the
// server's certificates, because it has to read expired ones too.
func Handshaker(cfg *tls.Config, dial func(ctx context.Context, network, addr string) (net.Conn, error)) func(context.Context, string) ([]cluster.Certificate, error) {
	return func(ctx context.Context, target string) ([]cluster.Certificate, error) {
		u, err := url.Parse(target)
		if err != nil {
			return nil, fmt.Errorf("read certificate: %w", err)
		}
		g, err := greet(ctx, cfg, dial, u)
		if err != nil {
			return nil, fmt.Errorf("read certificate of %s: %w", target, err)
		}
		found := serverCertificate(target, u.Hostname(), g.chain)
		if pair := clientPair(cfg); pair != nil {
			found = append(found, certificate(target, cluster.CertClient, pair.Leaf))
		}
		return found, nil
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
func serverCertificate(target, host string, chain []*x509.Certificate) []cluster.Certificate {
	leaf := chain[0]
	c := certificate(target, "server", leaf)
	if leaf.VerifyHostname(host) != nil {
		names := slices.Clone(leaf.DNSNames)
		for _, ip := range leaf.IPAddresses {
			names = append(names, ip.String())
		}
		c.WrongHost = "it names " + cluster.OneLine(cmp.Or(strings.Join(names, ", "), "no host"))
	}
	switch {
	case !etcd.Permits(leaf, x509.ExtKeyUsageServerAuth):
		c.LacksUsage = "serverAuth"
	case !etcd.Permits(leaf, x509.ExtKeyUsageClientAuth):
		c.LacksUsage = "clientAuth"
	}
	if leaf.CheckSignature(leaf.SignatureAlgorithm, leaf.RawTBSCertificate, leaf.Signature) != nil {
		c.Authority = c.Issuer + string(leaf.AuthorityKeyId)
	}
	for _, issuer := range chain[1:] {
		if issuer.NotAfter.Before(c.NotAfter) {
			c.NotAfter, c.Subject = issuer.NotAfter.UTC(), issuer.Subject.String()
		}
	}
	return []cluster.Certificate{c}
}

func certificate(target, use string, c *x509.Certificate) cluster.Certificate {
	return cluster.Certificate{
		URL: target, Use: use, Subject: c.Subject.String(), Issuer: c.Issuer.String(), NotAfter: c.NotAfter.UTC(),
	}
}
