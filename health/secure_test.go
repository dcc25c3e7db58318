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
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
)

// secureDoors returns Doors that use a client certificate.
func secureDoors(t *testing.T, ca *certs.CA, pair certs.Pair) health.Doors {
	t.Helper()
	cfg := ca.ClientConfig(t, pair)
	return health.Doors{
		Dial: func(ctx context.Context, endpoint string) (health.Client, error) {
			return etcd.Dial(ctx, etcd.Config{
				Endpoints: []string{endpoint}, DialTimeout: time.Minute, FailFast: true,
				TLS: etcd.TLS{CACert: ca.File, Cert: pair.CertFile, Key: pair.KeyFile},
			})
		},
		Scrape:    health.Scraper(&http.Client{Transport: &http.Transport{TLSClientConfig: cfg}}, nil),
		Handshake: health.Handshaker(cfg, new(net.Dialer).DialContext),
	}
}

func TestCheckOverTLSSeesCertificatesAndMetrics(t *testing.T) {
	t.Parallel()
	ca := certs.NewCA(t)
	cluster := etcdtest.Start(t, embedded.Options{Configure: etcdtest.TLS(t, ca, true)})
	d := secureDoors(t, ca, ca.Client(t, "root"))
	opts := health.Options{Timeout: time.Minute, Sample: time.Millisecond, Limits: healthtest.Lenient(), Require: []health.Kind{health.KindMetrics, health.KindCerts}}
	opts.Limits.CertExpiry = time.Millisecond
	got, err := health.Check(t.Context(), d, cluster.Endpoints(), opts)
	// Embedded members share the metrics of this process, so elections in other tests can
	// make the verdict degraded.
	if err != nil || got.Members[0].Metrics == nil || slices.ContainsFunc(got.Gaps, func(g health.Gap) bool { return g.Check != "fsync" }) {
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
	got, err = health.Check(t.Context(), d, cluster.Endpoints(), opts)
	if err != nil || got.Verdict != health.Degraded || !slices.ContainsFunc(got.Problems, func(p health.Problem) bool { return p.Check == health.KindCerts }) {
		t.Errorf("%s, %v; want degraded for a certificate that ends soon: %+v", got.Verdict, err, got.Problems)
	}
}

// With authentication, a user without permission to read the key is enough for a verdict. Without
// a user, the verdict is unknown.
func TestCheckWithAuthenticationOn(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	etcdtest.EnableAuth(t, client, "root-password", etcdtest.User{Name: "reader", Password: "reader-password", Prefix: "reader/"})
	as := func(user, password string) health.Doors {
		return health.Doors{Dial: func(ctx context.Context, endpoint string) (health.Client, error) {
			return etcd.Dial(ctx, etcd.Config{
				Endpoints: []string{endpoint}, DialTimeout: time.Minute, FailFast: true,
				Auth: etcd.Auth{User: user, Password: password},
			})
		}}
	}
	opts := health.Options{Limits: healthtest.Lenient()}
	for _, user := range []string{"root", "reader"} {
		healthtest.Healthy(t, as(user, user+"-password"), cluster.Endpoints(), opts)
	}
	got, err := health.Check(t.Context(), as("", ""), cluster.Endpoints(), opts)
	if !errors.Is(err, health.ErrUnknown) || !got.Members[0].Reachable {
		t.Errorf("without a user: %s, %v, reachable %v; want unknown and reachable", got.Verdict, err, got.Members[0].Reachable)
	}
	got, err = health.Check(t.Context(), as("root", "wrong"), cluster.Endpoints(), opts)
	if !errors.Is(err, health.ErrUnknown) {
		t.Errorf("with a wrong password: %s, %v; want unknown", got.Verdict, err)
	}
}
