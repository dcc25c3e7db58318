package etcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// probeTimeout bounds the probe of one endpoint. All are probed at the same time.
const probeTimeout = time.Second

// probeAll probes all endpoints at the same time. It returns the causes in order,
// nil for a reachable endpoint.
func (c Config) probeAll(ctx context.Context) []error {
	causes := make([]error, len(c.Endpoints))
	var g errgroup.Group
	for i, ep := range c.Endpoints {
		g.Go(func() error {
			if err := c.probe(ctx, ep); err != nil {
				causes[i] = &endpointError{ep, err}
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
		return explainDial(addr, err)
	}
	defer conn.Close()
	if deadline, ok := ctx.Deadline(); ok {
		if err := conn.SetDeadline(deadline); err != nil {
			return err
		}
	}
	return talk(conn)
}

// mistakeError is a cause of a failed connection that no wait will end.
type mistakeError struct{ error }

func (e mistakeError) Unwrap() error { return e.error }

// tlsMistake is hint.With for settings of TLS that do not fit the server.
func tlsMistake(err error, format string, args ...any) error {
	return hint.With(mistakeError{err}, format, args...)
}

// hasMistake reports whether no endpoint can ever be reached with these settings of TLS.
func (c Config) hasMistake(ctx context.Context) bool {
	return !slices.ContainsFunc(c.probeAll(ctx), func(cause error) bool { return !errors.As(cause, &mistakeError{}) })
}

func plainServer() error {
	return tlsMistake(errors.New("the server does not speak TLS on this port"), "use http:// in --endpoints and omit --cacert, --cert and --key")
}

// ErrConnectionRefused means that the host answers, but nothing listens on the port.
var ErrConnectionRefused = errors.New("connection refused")

// listenNext is for an etcd that listens only on loopback, which is its default. The address of its
// container then refuses connections, and a published port closes them.
const listenNext = "if etcd runs in a container, its --listen-client-urls must not be only loopback"

// ErrConnectionTimedOut means that the host has neither accepted nor refused a connection.
var ErrConnectionTimedOut = errors.New("the connection timed out")

// explainDial explains a failed TCP connection.
func explainDial(addr string, err error) error {
	var dns *net.DNSError
	switch {
	case hint.Of(err) != "": // of the proxy
		return err
	case errors.Is(err, syscall.ECONNREFUSED):
		next := "nothing listens on this port: check that etcd is running and that --endpoints is correct"
		if host, _, _ := net.SplitHostPort(addr); !IsLoopback(host) {
			next += "; " + listenNext
		}
		return hint.With(ErrConnectionRefused, "%s", next)
	case errors.As(err, &dns):
		return hint.With(fmt.Errorf("host %s not found", dns.Name), "check the host name in --endpoints")
	case errors.Is(err, context.DeadlineExceeded), os.IsTimeout(err):
		return hint.With(ErrConnectionTimedOut, "check that the host is up and that no firewall blocks the port")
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
		return c.explainHandshake(err)
	}
	if err := tc.SetReadDeadline(time.Now().Add(probeTimeout / 4)); err != nil {
		return err
	}
	if _, err := tc.Read(make([]byte, 1)); err != nil && !os.IsTimeout(err) && !errors.Is(err, io.EOF) {
		return c.explainHandshake(err)
	}
	return nil
}

// ErrCertificateRejected means that the client has accepted the server's certificate, but not the other way round.
var ErrCertificateRejected = errors.New("the server rejected the client certificate")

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
		return hungServer(StalledNext)
	case errors.As(err, &record):
		return plainServer()
	case errors.As(err, &unknown) && c.emptyCA():
		return tlsMistake(fmt.Errorf("--cacert %s contains no certificate", c.TLS.CACert), "a CA file must be PEM and contain BEGIN CERTIFICATE")
	case errors.As(err, &unknown):
		return tlsMistake(fmt.Errorf("the server's certificate is not trusted: %w", unknown), "%s", c.caHint())
	case errors.As(err, &host):
		return tlsMistake(fmt.Errorf("the server's certificate is for another host name: %w", host), "use a host name or address from the certificate in --endpoints")
	case errors.As(err, &invalid):
		return tlsMistake(fmt.Errorf("the server's certificate is not valid: %w", invalid), "if the certificate has expired, renew it on the server; otherwise check this machine's clock")
	}
	message := err.Error()
	switch {
	case strings.Contains(message, "certificate required"), strings.Contains(message, "bad certificate") && c.TLS.Cert == "":
		return tlsMistake(errors.New("the server requires a client certificate"), "set --cert and --key")
	case strings.Contains(message, "bad certificate"), strings.Contains(message, "unknown certificate authority"),
		strings.Contains(message, "expired certificate"), strings.Contains(message, "unknown certificate"), strings.Contains(message, "unsupported certificate"):
		if pair, _ := tls.LoadX509KeyPair(c.TLS.Cert, c.TLS.Key); pair.Leaf != nil && !Permits(pair.Leaf, x509.ExtKeyUsageClientAuth) {
			return tlsMistake(fmt.Errorf("%w: %s is only for servers, because its extended key usage lacks clientAuth", ErrCertificateRejected, c.TLS.Cert),
				"set --cert and --key to a client certificate of the same CA, such as that of the API server")
		}
		return tlsMistake(fmt.Errorf("%w: %w", ErrCertificateRejected, err),
			"check that the certificate in --cert has not expired and is signed by the server's --trusted-ca-file; etcd reads that file only when it starts")
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return hint.With(fmt.Errorf("tls handshake: %w", err), "%s", listenNext)
	}
	return fmt.Errorf("tls handshake: %w", err)
}

// Permits reports whether the extended key usage of a certificate allows a use.
func Permits(cert *x509.Certificate, use x509.ExtKeyUsage) bool {
	unlimited := len(cert.ExtKeyUsage)+len(cert.UnknownExtKeyUsage) == 0
	return unlimited || slices.Contains(cert.ExtKeyUsage, x509.ExtKeyUsageAny) || slices.Contains(cert.ExtKeyUsage, use)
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
	return err == nil && !x509.NewCertPool().AppendCertsFromPEM(text.Trimmed(b))
}

func (c Config) caHint() string {
	if c.TLS.CACert == "" {
		return "set --cacert to the CA that signed the certificate"
	}
	return "--cacert " + c.TLS.CACert + " is not the CA that signed the certificate"
}

// The errors of a member that does not respond.
var (
	ErrHung       = errors.New("the port accepts connections but does not respond")
	ErrFellSilent = errors.New("it does not respond") // on a connection that has worked
)

// HungNext is the next step for a member that does not respond.
const HungNext = "check its host and etcd log; resume etcd if it is paused, or restart it"

// StalledNext is HungNext for a TLS handshake, whose certificates are the first large packets of a connection.
const StalledNext = "a wrong MTU can stall the TLS handshake; otherwise, " + HungNext

func hungServer(next string) error {
	return hint.With(ErrHung, "check that this is etcd's client port; %s", next)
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
			return hungServer(HungNext)
		}
		return hint.With(errClosed, "if the server requires TLS, use https:// in --endpoints and set --cacert; %s", listenNext)
	}
	const alert = 0x15
	if answer[0] == alert || strings.Contains(string(answer[:n]), "HTTPS") {
		return tlsServer()
	}
	return nil
}

var errClosed = errors.New("the server closed the connection")

func tlsServer() error {
	return tlsMistake(errors.New("the server requires TLS"), "use https:// in --endpoints and set --cacert (and --cert, --key)")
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
