package store

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/output/progress"
)

// errStalled ends a request that transferred no data for too long.
var errStalled = errors.New("the connection stalled")

const (
	dialTimeout     = 10 * time.Second
	metadataTimeout = 15 * time.Second // a token service may be far
	ownDialTimeout  = 2 * time.Second  // the machine's own metadata service responds at once or does not exist
	socketBuffer    = 128 << 10
	// completePatience multiplies the stall timeout while a store joins parts,
	// which can take minutes without a response.
	completePatience = 10
)

// transport is an HTTP transport that ends a request when no data moves in either
// direction for a while. The total time of a request has no limit.
type transport struct {
	next    *http.Transport
	idle    time.Duration
	clock   clock
	isMinIO atomic.Bool // as of the last response
	isNginx atomic.Bool // as of the last response
	// keepsVersions is true after a response has shown that the store keeps deleted objects.
	keepsVersions atomic.Bool
	// showsVersions is true after an object of a bucket was read that has a version. Object lock requires versions.
	showsVersions atomic.Bool
}

func newTransport(opts Options) (*transport, error) {
	proxy, err := opts.proxy()
	if err != nil {
		return nil, err
	}
	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: opts.InsecureSkipVerify} // only when asked for by name
	if opts.CAFile != "" {
		tlsConfig.RootCAs, err = readCA(opts.CAFile)
		if err != nil {
			return nil, err
		}
	}
	return &transport{idle: opts.StallTimeout, next: &http.Transport{
		Proxy:               proxy,
		DialContext:         (&net.Dialer{Timeout: dialTimeout, KeepAlive: 15 * time.Second}).DialContext,
		TLSClientConfig:     tlsConfig,
		TLSHandshakeTimeout: dialTimeout,
		MaxIdleConnsPerHost: AtOnce,
		IdleConnTimeout:     30 * time.Second,
		WriteBufferSize:     socketBuffer,
		ReadBufferSize:      socketBuffer,
		// A store that compresses on the way makes lengths meaningless.
		DisableCompression:     true,
		OnProxyConnectResponse: proxyRefuses,
	}}, nil
}

func (o Options) proxy() (func(*http.Request) (*url.URL, error), error) {
	switch o.Proxy {
	case "":
		if o.usesFallback {
			return o.fallbackProxy(), nil
		}
		return environmentProxy, nil
	case "none":
		return nil, nil
	}
	u, err := url.Parse(o.Proxy)
	if err != nil || u.Host == "" {
		return nil, fmt.Errorf("%w: the S3 proxy is not a valid URL", ErrConfig)
	}
	return http.ProxyURL(u), nil
}

// environmentProxy returns the proxy that the environment sets. It hides the
// original error, which quotes the URL and may contain a password.
func environmentProxy(req *http.Request) (*url.URL, error) {
	u, err := http.ProxyFromEnvironment(req)
	if err != nil {
		return nil, fmt.Errorf("%w: the proxy in the environment is not a valid URL", ErrConfig)
	}
	return u, nil
}

// ErrProxy means that the proxy, not the store, refused the connection.
var ErrProxy = errors.New("the proxy refused the connection")

// errProxyFails means that the proxy cannot connect now, but a retry may succeed.
var errProxyFails = errors.New("the proxy could not connect")

// proxyRefuses returns an error for a proxy that did not open the connection. A
// status of 500 or more is transient.
func proxyRefuses(_ context.Context, proxy *url.URL, req *http.Request, resp *http.Response) error {
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	kind := ErrProxy
	if resp.StatusCode >= http.StatusInternalServerError {
		kind = errProxyFails
	}
	return fmt.Errorf("%w: %s responded %s to CONNECT %s", kind, proxy.Host, resp.Status, req.Host)
}

func readCA(name string) (*x509.CertPool, error) {
	pem, err := regular.ReadFile(name, maxCAFile)
	if err != nil {
		return nil, fmt.Errorf("%w: read CA file: %w", ErrConfig, err)
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	if !pool.AppendCertsFromPEM(text.Trimmed(pem)) {
		return nil, fmt.Errorf("%w: %s contains no PEM certificate", ErrConfig, name)
	}
	return pool, nil
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := checkPage(req); err != nil {
		return nil, err // a listing has no body
	}
	idle := t.idle
	if req.Method == http.MethodPost {
		idle *= completePatience
	}
	ctx, cancel := context.WithCancelCause(req.Context())
	w := &watch{idle: idle, cancel: cancel}
	w.timer = time.AfterFunc(idle, func() { cancel(errStalled) })
	req = req.WithContext(ctx)
	if req.Body != nil && req.Body != http.NoBody {
		body := &sending{ReadCloser: req.Body, watch: w}
		defer body.end()
		req.Body = body
	} else { // an upload shows its progress instead
		defer progress.Waiting(ctx, req.URL.Host+" to answer")()
	}
	resp, err := t.next.RoundTrip(req)
	if err != nil {
		w.stop()
		return nil, stalledOr(ctx, err)
	}
	w.timer.Stop()
	resp.Body = &receiving{ReadCloser: resp.Body, watch: w, ctx: ctx}
	t.clock.set(resp.Header.Get("Date"))
	t.isMinIO.Store(strings.HasPrefix(resp.Header.Get("Server"), "MinIO"))
	t.isNginx.Store(strings.HasPrefix(resp.Header.Get("Server"), "nginx"))
	isMarked := req.Method == http.MethodDelete && resp.Header.Get("X-Amz-Delete-Marker") == "true"
	if isMarked || resp.Header.Get("X-Ms-Version-Id") != "" {
		t.keepsVersions.Store(true)
	}
	isRead := req.Method == http.MethodGet || req.Method == http.MethodHead
	if version := resp.Header.Get("X-Amz-Version-Id"); isRead && version != "" && version != "null" {
		t.showsVersions.Store(true)
	}
	if err := checkAnswer(req, resp); err != nil {
		return nil, errors.Join(err, resp.Body.Close())
	}
	dropErrorPage(resp)
	return resp, nil
}

// stalledOr returns errStalled if that ended the request, else err.
func stalledOr(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); errors.Is(cause, errStalled) {
		return cause
	}
	return err
}

// watch ends a request when nothing moved for idle.
type watch struct {
	timer  *time.Timer
	idle   time.Duration
	cancel context.CancelCauseFunc
}

func (w *watch) stop() {
	w.timer.Stop()
	w.cancel(nil)
}

// sending is a request body. Between two reads the network transfers the bytes,
// so the watch runs all the time. If the response comes early, the transport
// still reads the body after the request has returned, while the caller refills
// the buffer behind it. After end, Read fails.
type sending struct {
	io.ReadCloser
	watch *watch

	mu    sync.Mutex
	ended bool
}

// errAnswered is returned when a body is read after the response has arrived.
var errAnswered = errors.New("the request has been answered")

func (s *sending) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return 0, errAnswered
	}
	s.watch.timer.Reset(s.watch.idle)
	return s.ReadCloser.Read(p)
}

func (s *sending) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
}

// receiving is a response body. Between two reads the caller processes the data,
// so the watch runs only while reading.
type receiving struct {
	io.ReadCloser
	watch *watch
	ctx   context.Context // belongs to the one request
}

func (r *receiving) Read(p []byte) (int, error) {
	r.watch.timer.Reset(r.watch.idle)
	n, err := r.ReadCloser.Read(p)
	r.watch.timer.Stop()
	if err != nil && err != io.EOF { //nolint:errorlint // the bare EOF is the end
		err = stalledOr(r.ctx, err)
	}
	return n, err
}

func (r *receiving) Close() error {
	err := r.ReadCloser.Close()
	r.watch.stop()
	return err
}

// metadataClient returns the client that looks up a role. The machine's own
// service is reached without a proxy, a remote token service as the store is.
func (t *transport) metadataClient(endpoint string) *http.Client {
	next := t.next.Clone()
	proxy := next.Proxy
	next.Proxy = func(req *http.Request) (*url.URL, error) {
		if proxy == nil || isOwn(req.URL.Hostname()) || (endpoint != "" && strings.Contains(endpoint, req.URL.Host)) {
			return nil, nil
		}
		return proxy(req)
	}
	own, far := &net.Dialer{Timeout: ownDialTimeout}, &net.Dialer{Timeout: dialTimeout}
	next.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if host, _, err := net.SplitHostPort(address); err == nil && isOwn(host) {
			return own.DialContext(ctx, network, address)
		}
		return far.DialContext(ctx, network, address)
	}
	return &http.Client{Transport: next, Timeout: metadataTimeout}
}

// isOwn reports whether an address is one at which a machine's own services
// answer: link-local, loopback, or that of EC2 in IPv6.
func isOwn(host string) bool {
	if host == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && (ip.IsLinkLocalUnicast() || ip.IsLoopback() || ip == netip.MustParseAddr("fd00:ec2::254") || ip == netip.MustParseAddr("fd00:ec2::23"))
}
