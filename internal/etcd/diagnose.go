package etcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/regular"
)

// probeTimeout bounds the probe of one endpoint. All are probed at the same time.
const probeTimeout = time.Second

// Diagnose returns the cause of err that the client library hides behind
// "deadline exceeded". It connects to the endpoints once more to find that, and
// hints at the flag that is probably wrong. An error that is not about a
// connection is returned unchanged, with a hint if one is known.
func Diagnose(ctx context.Context, c Config, err error) error {
	return c.Writes.explain(c.diagnose(ctx, err))
}

func (c Config) diagnose(ctx context.Context, err error) error {
	switch {
	case err == nil, isDiagnosed(err), ctx.Err() != nil && !errors.Is(ctx.Err(), context.DeadlineExceeded):
		return err
	case hintFor(err) != "":
		return hint.With(err, "%s", hintFor(err))
	case strings.Contains(err.Error(), webAnswer):
		return c.explainWebServer(err)
	case !couldBeConnection(err):
		return err
	}
	// The caller's deadline may be what ended the request, so probing has its own.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*probeTimeout)
	defer cancel()
	causes := c.probeAll(ctx)
	for i, cause := range causes {
		if cause == nil && strings.Contains(err.Error(), http1Answer) {
			return hint.With(fmt.Errorf("%s: the server speaks HTTP/1.1, not gRPC", c.Endpoints[i]),
				"use the client port (usually 2379), not the peer port (2380) or the metrics port (2381)")
		}
		if _, failed := errors.AsType[*NoConnectionError](err); cause == nil && failed && strings.Contains(err.Error(), ErrConnectionRefused.Error()) {
			return &UnreachableError{hint.With(fmt.Errorf("%s: %w", c.Endpoints[i], ErrConnectionRefused), "the port is open again, so etcd is probably starting: retry in a few seconds")}
		}
		if cause == nil {
			// This endpoint is reachable, so it is the cluster that does not respond.
			return hint.With(&silentError{c.Endpoints[i], withoutGRPCWrapping(err)}, silentNext)
		}
	}
	if len(causes) == 0 {
		return err
	}
	return &UnreachableError{JoinByCause(c.Endpoints, causes)}
}

// silentNext is the next step after a reachable endpoint did not answer a request.
const silentNext = "the server accepts connections but does not respond: raise --command-timeout, or check whether the cluster has a leader:\n  etcdkit health"

// http1Answer is part of grpc's error if a server responded in HTTP/1.1.
const http1Answer = "looked like an HTTP/1.1 header"

// webAnswer is part of grpc's error if a server does not speak gRPC, or if a proxy answered in its place.
const webAnswer = "unexpected HTTP status code received from server: "

func (c Config) explainWebServer(err error) error {
	_, code, _ := strings.Cut(err.Error(), webAnswer)
	code, _, _ = strings.Cut(code, ";")
	return hint.With(fmt.Errorf("%s: a web server or a proxy answered, not etcd: HTTP status %s", strings.Join(Shown(c.Endpoints), ", "), code),
		"check --endpoints: etcd usually listens on port 2379")
}

// isDiagnosed reports whether the error already names its endpoint and cause. A
// second probe could blame another endpoint.
func isDiagnosed(err error) bool {
	_, unreachable := errors.AsType[*UnreachableError](err)
	return unreachable || IsSilent(err)
}

// IsSilent reports whether Diagnose has found that an endpoint is reachable, but has not answered the request.
func IsSilent(err error) bool {
	_, silent := errors.AsType[*silentError](err)
	return silent
}

// silentError is the error of a request to an endpoint that is reachable.
type silentError struct {
	endpoint string
	cause    error
}

func (e *silentError) Error() string { return e.endpoint + ": " + e.cause.Error() }
func (e *silentError) Unwrap() error { return e.cause }

// UnreachableError means that all endpoints are unreachable, and says why.
type UnreachableError struct{ Cause error }

func (e *UnreachableError) Error() string { return e.Cause.Error() }

// Unwrap returns the cause.
func (e *UnreachableError) Unwrap() error { return e.Cause }

// couldBeConnection reports whether a failing connection may have caused err.
func couldBeConnection(err error) bool {
	if errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	if _, ok := errors.AsType[*NoConnectionError](err); ok {
		return true
	}
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded:
		return true
	}
	return false
}

// withoutGRPCWrapping strips what grpc wraps around a message.
func withoutGRPCWrapping(err error) error {
	if s, ok := status.FromError(err); ok {
		return errors.New(s.Message())
	}
	return err
}

// probeAll probes all endpoints at the same time. It returns the causes in order,
// nil for a reachable endpoint.
func (c Config) probeAll(ctx context.Context) []error {
	causes := make([]error, len(c.Endpoints))
	var g errgroup.Group
	for i, ep := range c.Endpoints {
		g.Go(func() error {
			if err := c.probe(ctx, ep); err != nil {
				causes[i] = fmt.Errorf("%s: %w", ep, err)
			}
			return nil
		})
	}
	_ = g.Wait()
	return causes
}

// probe connects to one endpoint as the client would, up to a finished TLS
// handshake or the first bytes of the answer.
func (c Config) probe(ctx context.Context, endpoint string) error {
	addr, secure, err := c.address(endpoint)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if !secure {
		err := c.withConn(ctx, addr, probePlain)
		if errors.Is(err, errClosed) && c.withConn(ctx, addr, func(conn net.Conn) error { return answersTLS(ctx, conn) }) == nil {
			return tlsServer() // etcd 3.6 and later close such a connection without an answer
		}
		return err
	}
	err = c.withConn(ctx, addr, func(conn net.Conn) error { return c.probeTLS(ctx, conn, addr) })
	if errors.Is(err, io.EOF) && c.withConn(ctx, addr, probePlain) == nil {
		return plainServer() // it closed the connection during the handshake, but responds to plain HTTP
	}
	return err
}

// withConn connects to addr and talks until ctx ends.
func (c Config) withConn(ctx context.Context, addr string, talk func(net.Conn) error) error {
	conn, err := c.DialContext(ctx, "tcp", addr)
	if err != nil {
		return explainDial(err)
	}
	defer conn.Close()
	if deadline, ok := ctx.Deadline(); ok {
		if err := conn.SetDeadline(deadline); err != nil {
			return err
		}
	}
	return talk(conn)
}

func plainServer() error {
	return hint.With(errors.New("the server does not speak TLS on this port"), "use http:// in --endpoints and omit --cacert, --cert and --key")
}

// ErrConnectionRefused means that the host answers, but nothing listens on the port.
var ErrConnectionRefused = errors.New("connection refused")

// explainDial explains a failed TCP connection.
func explainDial(err error) error {
	var dns *net.DNSError
	switch {
	case hint.Of(err) != "": // of the proxy
		return err
	case errors.Is(err, syscall.ECONNREFUSED):
		return hint.With(ErrConnectionRefused, "nothing listens on this port: check that etcd is running and that --endpoints is correct")
	case errors.As(err, &dns):
		return hint.With(fmt.Errorf("host %s not found", dns.Name), "check the host name in --endpoints")
	case errors.Is(err, context.DeadlineExceeded), os.IsTimeout(err):
		return hint.With(errors.New("the connection timed out"), "check that the host is up and that no firewall blocks the port")
	}
	return err
}

// probeTLS does the handshake and waits a moment for a refusal: with TLS 1.3
// a server rejects a missing client certificate only after the client is done.
func (c Config) probeTLS(ctx context.Context, conn net.Conn, addr string) error {
	cfg, err := c.Client()
	if err != nil {
		return c.explainFiles(err)
	}
	tlsCfg := &tls.Config{MinVersion: tls.VersionTLS12}
	if cfg.TLS != nil {
		tlsCfg = cfg.TLS.Clone()
	}
	if tlsCfg.ServerName == "" {
		tlsCfg.ServerName, _, _ = net.SplitHostPort(addr)
	}
	tlsCfg.NextProtos = []string{"h2"}
	tc := tls.Client(conn, tlsCfg)
	if err := tc.HandshakeContext(ctx); err != nil {
		return c.explainTLS(err)
	}
	if err := tc.SetReadDeadline(time.Now().Add(probeTimeout / 4)); err != nil {
		return err
	}
	if _, err := tc.Read(make([]byte, 1)); err != nil && !os.IsTimeout(err) && !errors.Is(err, io.EOF) {
		return c.explainTLS(err)
	}
	return nil
}

// explainTLS explains a failed handshake.
func (c Config) explainTLS(err error) error {
	var (
		unknown x509.UnknownAuthorityError
		host    x509.HostnameError
		invalid x509.CertificateInvalidError
		record  tls.RecordHeaderError
	)
	switch {
	case os.IsTimeout(err):
		return hungServer()
	case errors.As(err, &record):
		return plainServer()
	case errors.As(err, &unknown) && c.emptyCA():
		return hint.With(fmt.Errorf("--cacert %s contains no certificate", c.TLS.CACert), "a CA file must be PEM and contain BEGIN CERTIFICATE")
	case errors.As(err, &unknown):
		return hint.With(fmt.Errorf("the server's certificate is not trusted: %w", unknown), "%s", c.caHint())
	case errors.As(err, &host):
		return hint.With(fmt.Errorf("the server's certificate is for another host name: %w", host), "use a host name or address from the certificate in --endpoints")
	case errors.As(err, &invalid):
		return hint.With(fmt.Errorf("the server's certificate is not valid: %w", invalid), "if the certificate has expired, renew it on the server; otherwise check this machine's clock")
	}
	text := err.Error()
	switch {
	case strings.Contains(text, "certificate required"), strings.Contains(text, "bad certificate") && c.TLS.Cert == "":
		return hint.With(errors.New("the server requires a client certificate"), "set --cert and --key")
	case strings.Contains(text, "bad certificate"), strings.Contains(text, "unknown certificate authority"),
		strings.Contains(text, "expired certificate"), strings.Contains(text, "unknown certificate"):
		return hint.With(fmt.Errorf("the server rejected the client certificate: %w", err), "check that the certificate in --cert has not expired and is signed by the server's --trusted-ca-file")
	}
	return fmt.Errorf("tls handshake: %w", err)
}

// maxCAFile limits the size of a CA file, in bytes.
const maxCAFile = 16 << 20

// emptyCA reports whether the CA file contains no certificate. The client library
// accepts such a file silently.
func (c Config) emptyCA() bool {
	if c.TLS.CACert == "" {
		return false
	}
	b, err := regular.ReadFile(c.TLS.CACert, maxCAFile)
	return err == nil && !x509.NewCertPool().AppendCertsFromPEM(b)
}

func (c Config) caHint() string {
	if c.TLS.CACert == "" {
		return "set --cacert to the CA that signed the certificate"
	}
	return "--cacert " + c.TLS.CACert + " is not the CA that signed the certificate"
}

// CheckFiles returns an error if a certificate file cannot be read or used.
func (c Config) CheckFiles() error {
	if err := c.readable(); err != nil { // first, because the client would block on a pipe
		return err
	}
	if _, err := c.Client(); err != nil {
		return c.explainFiles(err)
	}
	return nil
}

// readable returns an error if a certificate file cannot be read, is too large, is not a
// regular file, or has no valid certificates. The client accepts a file without any.
func (c Config) readable() error {
	for _, f := range []struct {
		flag, path   string
		certificates bool
	}{{"--cacert", c.TLS.CACert, true}, {"--cert", c.TLS.Cert, true}, {"--key", c.TLS.Key, false}} {
		if f.path == "" {
			continue
		}
		content, err := regular.ReadFile(f.path, maxCAFile)
		if err != nil {
			return hint.With(fmt.Errorf("%s: %w", f.flag, err), "check the path and the permissions of the %s file", f.flag)
		}
		if !f.certificates {
			continue
		}
		if err := checkCertificates(content); err != nil {
			return hint.With(fmt.Errorf("%s %s: %w", f.flag, f.path, err), "use a PEM file with certificates")
		}
	}
	return nil
}

// explainFiles explains why the certificate files cannot be used.
func (c Config) explainFiles(err error) error {
	if err := c.readable(); err != nil {
		return err
	}
	if (c.TLS.Cert == "") != (c.TLS.Key == "") {
		return hint.With(errors.New("the client certificate is incomplete"), "--cert and --key must be set together")
	}
	return hint.With(fmt.Errorf("load TLS files: %w", err), "check that --cacert, --cert and --key are PEM files and that the key matches the certificate")
}

// checkCertificates returns an error if PEM data has no certificates, or a damaged one.
func checkCertificates(content []byte) error {
	found := false
	for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" { // a certificate may stand beside its key
			continue
		}
		found = true
		if _, err := x509.ParseCertificate(block.Bytes); err != nil {
			return err
		}
	}
	if !found {
		return errors.New("it contains no certificate")
	}
	return nil
}

// HungNext is the next step for a member that does not respond.
const HungNext = "check its host and its log; resume etcd if it is paused, or restart it"

func hungServer() error {
	return hint.With(errors.New("the port accepts connections but does not respond"), "check that this is etcd's client port; %s", HungNext)
}

// probePlain sends a request without TLS. An etcd that requires TLS responds with
// a plain error or a TLS alert, or closes the connection.
func probePlain(conn net.Conn) error {
	if _, err := io.WriteString(conn, "GET /health HTTP/1.0\r\n\r\n"); err != nil {
		return err
	}
	answer := make([]byte, 256)
	n, err := conn.Read(answer)
	if err != nil && n == 0 {
		if os.IsTimeout(err) {
			return hungServer()
		}
		return hint.With(errClosed, "if the server requires TLS, use https:// in --endpoints and set --cacert")
	}
	const alert = 0x15
	if answer[0] == alert || strings.Contains(string(answer[:n]), "HTTPS") {
		return tlsServer()
	}
	return nil
}

var errClosed = errors.New("the server closed the connection")

func tlsServer() error {
	return hint.With(errors.New("the server requires TLS"), "use https:// in --endpoints and set --cacert (and --cert, --key)")
}

// answersTLS returns nil if the server takes part in a TLS handshake, whether or not it
// accepts this client. No certificate is verified, because nothing is sent.
func answersTLS(ctx context.Context, conn net.Conn) error {
	err := tls.Client(conn, &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}).HandshakeContext(ctx)
	if _, refused := errors.AsType[tls.AlertError](err); refused {
		return nil
	}
	return err
}
