package health_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
)

// secureAccess returns Access that use a client certificate.
func secureAccess(t *testing.T, ca *certs.CA, pair certs.Pair) ask.Access {
	t.Helper()
	cfg := ca.ClientConfig(t, pair)
	return ask.Access{
		Dial: func(ctx context.Context, endpoint string) (ask.Client, error) {
			return etcd.Dial(ctx, etcd.Config{
				Endpoints: []string{endpoint}, DialTimeout: time.Minute, FailFast: true,
				TLS: etcd.TLS{CACert: ca.File, Cert: pair.CertFile, Key: pair.KeyFile},
			})
		},
		Scrape:    ask.Scraper(&http.Client{Transport: &http.Transport{TLSClientConfig: cfg}}, nil),
		Handshake: ask.Handshaker(cfg, new(net.Dialer).DialContext),
	}
}

func TestCheckOverTLSSeesCertificatesAndMetrics(t *testing.T) {
	t.Parallel()
	ca := certs.NewCA(t)
	servers := etcdtest.Start(t, embedded.Options{Configure: etcdtest.TLS(t, ca, true)})
	d := secureAccess(t, ca, ca.Client(t, "root"))
	opts := cluster.Options{Timeout: time.Minute, Sample: time.Millisecond, Limits: healthtest.Lenient(), Require: []problem.Group{problem.GroupMetrics, problem.GroupCerts}}
	opts.Limits.CertExpiry = time.Millisecond
	got, err := health.Check(t.Context(), d, servers.Endpoints(), opts)
	// Embedded members share the metrics of this process, so elections in other tests can
	// make the verdict degraded.
	if err != nil || got.Members[0].Metrics == nil || slices.ContainsFunc(got.Gaps, func(g problem.Gap) bool { return g.Group != problem.GroupFsync }) {
		t.Fatalf("%s, %v; want all evidence: %+v %+v", got.Verdict, err, got.Problems, got.Gaps)
	}
	var uses []string
	for _, c := range got.Members[0].Certs {
		uses = append(uses, c.Use)
	}
	slices.Sort(uses)
	if want := []string{"client", "server"}; !slices.Equal(uses, want) {
		t.Errorf("certificates in use %v, want %v", uses, want)
	}
	// With a longer required validity, the same certificates are a warning.
	opts.Limits.CertExpiry = 100 * 365 * 24 * time.Hour
	got, err = health.Check(t.Context(), d, servers.Endpoints(), opts)
	if err != nil || got.Verdict != verdict.Degraded || !slices.ContainsFunc(got.Problems, func(p problem.Problem) bool { return p.Group == problem.GroupCerts }) {
		t.Errorf("%s, %v; want degraded for a certificate that ends soon: %+v", got.Verdict, err, got.Problems)
	}
}

// With authentication, a user without permission to read the key is enough for a verdict. Without
// a user, the verdict is unknown.
func TestCheckWithAuthenticationOn(t *testing.T) {
	t.Parallel()
	servers := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, servers.Endpoints()...)
	etcdtest.EnableAuth(t, client, "root-password", etcdtest.User{Name: "reader", Password: "reader-password", Prefix: "reader/"})
	as := func(user, password string) ask.Access {
		return ask.Access{Dial: func(ctx context.Context, endpoint string) (ask.Client, error) {
			return etcd.Dial(ctx, etcd.Config{
				Endpoints: []string{endpoint}, DialTimeout: time.Minute, FailFast: true,
				Auth: etcd.Auth{User: user, Password: password},
			})
		}}
	}
	opts := cluster.Options{Timeout: time.Minute, Limits: healthtest.Lenient()}
	for _, user := range []string{"root", "reader"} {
		healthtest.Healthy(t, as(user, user+"-password"), servers.Endpoints(), opts)
	}
	got, err := health.Check(t.Context(), as("", ""), servers.Endpoints(), opts)
	if !errors.Is(err, verdict.ErrUnknown) || !got.Members[0].Reachable {
		t.Errorf("without a user: %s, %v, reachable %v; want unknown and reachable", got.Verdict, err, got.Members[0].Reachable)
	}
	got, err = health.Check(t.Context(), as("root", "wrong"), servers.Endpoints(), opts)
	if !errors.Is(err, verdict.ErrUnknown) {
		t.Errorf("with a wrong password: %s, %v; want unknown", got.Verdict, err)
	}
}
