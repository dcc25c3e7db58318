package health_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/test/support/certs"
)

// A client refuses a member whose certificate has expired. The certificate is still read, and
// reported as the cause.
func TestAnExpiredCertificateIsReportedAsTheCause(t *testing.T) {
	t.Parallel()
	ca := certs.NewCA(t)
	expired := ca.Expired(t)
	pair, err := tls.LoadX509KeyPair(expired.CertFile, expired.KeyFile)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_ = conn.(*tls.Conn).HandshakeContext(context.WithoutCancel(t.Context()))
			}()
		}
	}()
	access := ask.Access{
		Dial: func(context.Context, string) (ask.Client, error) {
			return nil, errors.New("the certificate has expired")
		},
		Handshake: ask.Handshaker(ca.ClientConfig(t), new(net.Dialer).DialContext),
	}
	dead := "https://127.0.0.1:1"
	got, _ := health.Check(t.Context(), access, []string{"https://" + listener.Addr().String(), dead}, cluster.Options{Timeout: time.Minute})
	critical := false
	for _, p := range got.Problems {
		critical = critical || (p.Severity == problem.Critical && p.Group == problem.GroupCerts && strings.Contains(p.Evidence, "expired on"))
	}
	if !critical {
		t.Errorf("no critical problem with the certificate: %+v", got.Problems)
	}
	for _, g := range got.Gaps {
		if g.Group == problem.GroupCerts {
			t.Errorf("got a gap in certificates that are not required: %+v", g)
		}
	}
	got, _ = health.Check(t.Context(), access, []string{dead}, cluster.Options{Require: []problem.Group{problem.GroupCerts}})
	required := false
	for _, g := range got.Gaps {
		required = required || (g.Group == problem.GroupCerts && g.Required)
	}
	if !required {
		t.Errorf("got no gap although certificates are required: %+v", got.Gaps)
	}
}
