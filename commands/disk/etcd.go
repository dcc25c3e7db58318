package disk

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/internal/metricsfile"
)

// metricsTimeout bounds one attempt to read a local etcd's /metrics.
const metricsTimeout = 2 * time.Second

// readNeighbours adds what the running etcds have measured themselves to a
// report. If one cannot be reached, it prints a note and continues.
func readNeighbours(ctx context.Context, a *app.App, r *disk.Report) {
	if len(r.Neighbours) == 0 {
		return
	}
	client, guesses := metricsClient(a)
	defer client.CloseIdleConnections()
	if len(r.Neighbours) > 1 {
		guesses = nil // it would be unclear which etcd answered
	}
	for i := range r.Neighbours {
		n := &r.Neighbours[i]
		why := errors.New("its listen address is unknown")
		for _, at := range append(metricsURLs(*n), guesses...) {
			m, err := getMetrics(ctx, client, at)
			if err == nil {
				n.Metrics = m
				break
			}
			why = err
		}
		if n.Metrics == nil && ctx.Err() == nil {
			a.Note("cannot read the metrics of the running etcd (%s): %v", n, why)
		}
	}
}

// metricsClient returns a client with the connection's certificates, and the
// likely URLs of an etcd whose command line names none.
func metricsClient(a *app.App) (*http.Client, []string) {
	transport := &http.Transport{DisableKeepAlives: true, Proxy: nil}
	guesses := []string{"http://127.0.0.1:2381"} // kubeadm's
	conn, err := a.Connection()
	if err == nil {
		guesses = slices.Concat(a.Global.Node().MetricsURLs, guesses, conn.Endpoints)
		if cfg, err := conn.Client(); err == nil {
			transport.TLSClientConfig = cfg.TLS
		}
	}
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &http.Client{Transport: transport, Timeout: metricsTimeout, CheckRedirect: noRedirects}, guesses
}

// metricsURLs returns the listen URLs on an etcd's command line, those for metrics first.
func metricsURLs(n disk.Neighbour) []string {
	var all []string
	for _, name := range []string{"listen-metrics-urls", "listen-client-urls"} {
		for at := range strings.SplitSeq(n.Flag(name), ",") {
			if at != "" {
				all = append(all, at)
			}
		}
	}
	return all
}

func getMetrics(ctx context.Context, client *http.Client, endpoint string) (*disk.EtcdMetrics, error) {
	if !strings.Contains(endpoint, "://") {
		endpoint = "http://" + endpoint
	}
	u, err := url.Parse(endpoint)
	if err != nil {
		return nil, err
	}
	if ip := net.ParseIP(u.Hostname()); ip != nil && ip.IsUnspecified() {
		u.Host = net.JoinHostPort("127.0.0.1", u.Port())
	}
	page := (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: "/metrics"}).String()
	body, err := metricsfile.Fetch(ctx, client, page)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	m, err := disk.ReadMetrics(body)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", page, err)
	}
	m.URL = page
	return m, nil
}
