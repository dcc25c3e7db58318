package etcd_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
)

func config(endpoints ...string) etcd.Config {
	return etcd.Config{Endpoints: endpoints, DialTimeout: time.Minute, FailFast: true, TLS: etcd.TLS{InsecureTransport: true}}
}

// diagnoses is how often a test asks for a cause. One diagnosis waits only a moment for a
// refusal, which a busy machine may send later.
const diagnoses = 5

// get reads a key as a command does, and explains a failure.
func get(t *testing.T, c etcd.Config) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	client, err := etcd.Dial(ctx, c)
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = client.Get(ctx, "a")
	return etcd.Diagnose(ctx, c, err)
}

// tlsServer is not an etcd, but fails handshakes as one does.
func tlsServer(t *testing.T, clientAuth tls.ClientAuthType) (endpoint, caFile string) {
	t.Helper()
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.TLS = &tls.Config{ClientAuth: clientAuth, MinVersion: tls.VersionTLS12}
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.EnableHTTP2 = true
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.URL, writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
}

func TestDiagnose(t *testing.T) {
	cluster := etcdtest.Start(t, embedded.Options{})
	plain := strings.TrimPrefix(cluster.Endpoints()[0], "http://")
	secure, ca := tlsServer(t, tls.NoClientCert)
	mutual, mutualCA := tlsServer(t, tls.RequireAnyClientCert)

	with := func(c etcd.Config, change func(*etcd.Config)) etcd.Config { change(&c); return c }
	for name, tc := range map[string]struct {
		config     etcd.Config
		want, hint string // parts of the message and of the hint
	}{
		"nothing listens":       {config("127.0.0.1:1"), "127.0.0.1:1: connection refused", "--endpoints"},
		"no endpoint listens":   {config("127.0.0.1:1", "127.0.0.1:2"), "127.0.0.1:2: connection refused", "--endpoints"},
		"unknown host":          {config("nosuch.invalid:2379"), "host nosuch.invalid not found", "host name"},
		"malformed endpoint":    {config("http://"), "invalid endpoint", "HOST:PORT"},
		"http to a TLS server":  {config(strings.Replace(secure, "https", "http", 1)), "the server requires TLS", "https://"},
		"https to a plain one":  {config("https://" + plain), "does not speak TLS", "http://"},
		"no CA given":           {config(secure), "not trusted", "--cacert"},
		"the wrong CA":          {with(config(secure), func(c *etcd.Config) { c.TLS.CACert = otherCA(t) }), "not trusted", "is not the CA"},
		"no client certificate": {with(config(mutual), func(c *etcd.Config) { c.TLS.CACert = mutualCA }), "requires a client certificate", "--cert"},
		"a CA file that is not": {with(config(secure), func(c *etcd.Config) { c.TLS.CACert = "/nonexistent/ca" }), "--cacert: open /nonexistent/ca", "path"},
		"a CA file of text":     {with(config(secure), func(c *etcd.Config) { c.TLS.CACert = writeFile(t, []byte("not a certificate")) }), "contains no certificate", "PEM"},
		"a key without a cert":  {with(config(secure), func(c *etcd.Config) { c.TLS.CACert, c.TLS.Key = ca, ca }), "", "--cert and --key must be set together"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var err error
			for range diagnoses {
				if err = get(t, tc.config); err != nil && strings.Contains(err.Error(), tc.want) && strings.Contains(hint.Of(err), tc.hint) {
					return
				}
			}
			t.Errorf("got %q with hint %q; want %q with hint %q", err, hint.Of(err), tc.want, tc.hint)
		})
	}
}

// The port of peers, that of metrics, and that of anything else on the web.
func TestAServerOfHTTPIsNoEtcd(t *testing.T) {
	s := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(s.Close)
	err := get(t, config(s.URL))
	if err == nil || err.Error() != s.URL+": the server speaks HTTP/1.1, not gRPC" || !strings.Contains(hint.Of(err), "client port") {
		t.Errorf("got %v, hint %q", err, hint.Of(err))
	}
}

func TestAWebServerIsNamed(t *testing.T) {
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	t.Cleanup(s.Close)
	err := get(t, config(s.URL))
	if err == nil || err.Error() != s.URL+": a web server or a proxy answered, not etcd: HTTP status 404 (Not Found)" || !strings.Contains(hint.Of(err), "--endpoints") {
		t.Errorf("got %v, hint %q", err, hint.Of(err))
	}
}

func TestDiagnoseKnowsTheServersAnswers(t *testing.T) {
	for name, tc := range map[string]struct {
		err  error
		want string
	}{
		"wrong password":    {rpctypes.ErrAuthFailed, "check --user and --password"},
		"no user":           {rpctypes.ErrUserEmpty, "authentication is enabled"},
		"not permitted":     {rpctypes.ErrPermissionDenied, "no role that permits"},
		"no space":          {rpctypes.ErrNoSpace, "alarm recover"},
		"no leader":         {rpctypes.ErrNoLeader, "lost quorum"},
		"auth is off":       {rpctypes.ErrAuthNotEnabled, "authentication is disabled"},
		"something unknown": {errors.New("odd"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			err := etcd.Diagnose(t.Context(), config("127.0.0.1:1"), tc.err)
			if !errors.Is(err, tc.err) || !strings.Contains(hint.Of(err), tc.want) || (tc.want == "") != (hint.Of(err) == "") {
				t.Errorf("got %v with hint %q, want the cause with hint %q", err, hint.Of(err), tc.want)
			}
		})
	}
}

func TestOneLiveEndpointIsEnough(t *testing.T) {
	cluster := etcdtest.Start(t, embedded.Options{})
	if err := get(t, config("127.0.0.1:1", cluster.Endpoints()[0])); err != nil {
		t.Errorf("get through a dead and a live endpoint: %v", err)
	}
}

// otherCA is a well-formed CA that signed nothing here.
func otherCA(t *testing.T) string {
	t.Helper()
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func writeFile(t *testing.T, b []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// What was diagnosed at one endpoint is not blamed on another one later.
func TestADiagnosisStays(t *testing.T) {
	t.Parallel()
	live := config(etcdtest.Start(t, embedded.Options{Members: 1}).Endpoints()...)
	for _, c := range []etcd.Config{config("http://127.0.0.1:1"), live} {
		first := etcd.Diagnose(t.Context(), c, context.DeadlineExceeded)
		again := etcd.Diagnose(t.Context(), live, first)
		if !strings.Contains(first.Error(), c.Endpoints[0]) || again.Error() != first.Error() {
			t.Errorf("%v, and then %v; want that it stays", first, again)
		}
	}
}

// An etcd closes a connection without TLS at its TLS port, and most versions say nothing.
func TestPlainTextAtTheTLSPortOfAnEtcdIsNamed(t *testing.T) {
	t.Parallel()
	for _, clientCerts := range []bool{false, true} {
		cluster := etcdtest.Start(t, embedded.Options{Configure: etcdtest.TLS(t, certs.NewCA(t), clientCerts)})
		err := get(t, config(strings.Replace(cluster.Endpoints()[0], "https://", "http://", 1)))
		if err == nil || !strings.Contains(err.Error(), "the server requires TLS") || !strings.Contains(hint.Of(err), "https://") {
			t.Errorf("client certificates %v: got %v, hint %q", clientCerts, err, hint.Of(err))
		}
	}
}

// A member that starts can refuse the request, and accept the probe a moment later.
func TestARefusalIsNotExplainedAsAHang(t *testing.T) {
	t.Parallel()
	live := config(etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	err := etcd.Diagnose(t.Context(), live, &etcd.NoConnectionError{Cause: errors.New("transport: Error while dialing: connect: connection refused")})
	if err.Error() != live.Endpoints[0]+": connection refused" || !strings.Contains(hint.Of(err), "starting") {
		t.Errorf("got %q with hint %q", err, hint.Of(err))
	}
}

func TestASlowLoginNamesTheFlagThatLimitsIt(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	c := etcd.Config{Endpoints: cluster.Endpoints(), DialTimeout: time.Nanosecond, Auth: etcd.Auth{User: "root", Password: "secret"}}
	c.TLS.InsecureTransport = true
	_, err := etcd.Dial(t.Context(), c)
	if next := hint.Of(err); !strings.Contains(next, "raise --dial-timeout") {
		t.Errorf("got %v, with the next step %q", err, next)
	}
}

func TestALoginThatEtcdGivesUpIsSilence(t *testing.T) {
	t.Parallel()
	timeOut := faultproxy.GRPCHooks{Before: func(context.Context, faultproxy.Call) error { return rpctypes.ErrGRPCTimeout }}
	c := config(faultproxy.StartGRPC(t, etcdtest.Start(t, embedded.Options{}).Endpoints()[0], timeOut))
	c.DialTimeout, c.Auth = time.Minute, etcd.Auth{User: "root", Password: "secret"}
	if _, err := etcd.Dial(t.Context(), c); !etcd.IsSilent(err) || !strings.Contains(hint.Of(err), "needs quorum") {
		t.Errorf("got %v, with the next step %q", err, hint.Of(err))
	}
}
