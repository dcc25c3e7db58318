package ask

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/metricsfile"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// Scraper returns an Access.Scrape that reads pages over HTTP. The default page is /metrics at the
// member's client URL. pages contains other pages, for a host or for HOST:PORT=PAGE.
func Scraper(client *http.Client, pages []string) func(context.Context, string) (cluster.Samples, error) {
	return func(ctx context.Context, clientURL string) (cluster.Samples, error) {
		page, err := metricsPage(clientURL, pages)
		if err != nil {
			return nil, err
		}
		body, err := metricsfile.Fetch(ctx, client, page)
		if err != nil {
			return nil, fmt.Errorf("scrape metrics: %w", err)
		}
		defer body.Close()
		return cluster.ParseMetrics(body)
	}
}

// metricsPage returns the URL of the metrics page for a client URL.
func metricsPage(clientURL string, pages []string) (string, error) {
	if strings.HasPrefix(clientURL, "unix") {
		return "", fmt.Errorf("scrape metrics: not supported through the Unix socket %s", clientURL)
	}
	if !strings.Contains(clientURL, "://") {
		clientURL = "http://" + clientURL
	}
	u, err := url.Parse(clientURL)
	if err != nil {
		return "", fmt.Errorf("scrape metrics: %w", err)
	}
	page, err := namedPage(u, pages)
	if err != nil || page != "" {
		return page, err
	}
	u.Path = "/metrics"
	return u.String(), nil
}

// namedPage returns the page that pages contains for a client URL, or "". HOST:PORT=PAGE has
// priority over a page with the same host.
func namedPage(client *url.URL, pages []string) (string, error) {
	var forHost []string
	for _, page := range pages {
		host := ""
		if from, to, ok := strings.Cut(page, "="); ok && !strings.Contains(from, "/") {
			host, page = from, to
		}
		p, err := url.Parse(page)
		if err != nil { // err can contain a password
			return "", errors.New("scrape metrics: --metrics-urls contains an invalid URL")
		}
		if p.Path == "" || p.Path == "/" {
			p.Path = "/metrics"
		}
		switch {
		case host != "" && strings.EqualFold(host, client.Host), host == "" && p.Host == client.Host:
			return p.String(), nil
		case host == "" && p.Hostname() == client.Hostname():
			forHost = append(forHost, p.String())
		}
	}
	switch len(forHost) {
	case 0:
		return "", nil
	case 1:
		return forHost[0], nil
	}
	return "", hint.With(fmt.Errorf("scrape metrics: %d pages are given for host %s, but none for the member at %s", len(forHost), client.Hostname(), client.Host),
		"assign a page to the member with --metrics-urls %s=URL", client.Host)
}

// isForeign reports whether a page names its server, and the member list does not have it. Every
// member of the list is accepted, because a load balancer can choose any of them.
func (p *probe) isForeign(page cluster.Samples) bool {
	servers := page[cluster.MetricServerID].GetMetric()
	if p.list == nil || len(servers) == 0 {
		return false
	}
	listed := map[string]bool{fmt.Sprintf("%x", p.ID): true}
	for _, m := range p.list.Members {
		listed[fmt.Sprintf("%x", m.ID)] = true
	}
	for _, server := range servers {
		for _, label := range server.GetLabel() {
			if listed[label.GetValue()] {
				return false
			}
		}
	}
	return true
}

// scrape returns the metrics of the member since an earlier result, or else of a sample. If the
// page is not from an etcd server, it returns the metrics with an error.
func (p *probe) scrape(ctx context.Context, access Access, opts cluster.Options) (*cluster.Metrics, error) {
	if access.Scrape == nil {
		return nil, errors.New("no access to the metrics is configured")
	}
	first, start := lastPage(opts.Previous, p.ID)
	again := first != nil || opts.Sample > 0
	if first == nil {
		var err error
		first, start, err = p.readDatedPage(ctx, access, opts)
		if err != nil {
			return nil, err
		}
		if err := sleep.For(ctx, opts.Sample); err != nil {
			return nil, err
		}
	}
	second, end := first, start
	if again {
		var err error
		second, end, err = p.readDatedPage(ctx, access, opts)
		if err != nil {
			return nil, err
		}
	}
	if p.isForeign(second) {
		return nil, errors.New("the page belongs to another cluster")
	}
	m := cluster.Measure(first, second, end.Sub(start))
	m.First, m.Last, m.ReadAt = first, second, end
	if m.WALFsync == nil {
		return m, errors.New("the page does not contain " + cluster.MetricFsync + ", so it is not from an etcd server")
	}
	return p.extendSample(ctx, access, opts, m), nil
}

// readDatedPage reads the metrics within the timeout, and estimates when the member wrote the page.
func (p *probe) readDatedPage(ctx context.Context, access Access, opts cluster.Options) (cluster.Samples, time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, opts.RequestTimeout())
	defer cancel()
	asked := time.Now()
	page, err := p.readPage(ctx, access, opts)
	return page, asked.Add(time.Since(asked) / 2), err
}

// readPage reads the metrics once. Behind a load balancer, the request can reach a member that hangs, so it is repeated.
func (p *probe) readPage(ctx context.Context, access Access, opts cluster.Options) (cluster.Samples, error) {
	if !p.Balancer {
		return access.Scrape(ctx, p.Endpoint)
	}
	return Hedge(ctx, opts.RequestTimeout(), func(ctx context.Context) (cluster.Samples, error) { return access.Scrape(ctx, p.Endpoint) })
}

// lastPage returns the last metrics page of a member, and when it was read.
func lastPage(f *cluster.Facts, member uint64) (cluster.Samples, time.Time) {
	if f == nil {
		return nil, time.Time{}
	}
	for _, m := range f.Members {
		if member != 0 && m.ID == member && m.Metrics != nil {
			return m.Metrics.Last, m.Metrics.ReadAt
		}
	}
	return nil, time.Time{}
}

// extendSample continues a small sample that has a slow sync, until it shows a slow disk or reaches opts.MaxSample. If the disk
// turns out to be well, it returns the short sample: the long one may be just large enough for that one sync to be its p99.
func (p *probe) extendSample(ctx context.Context, access Access, opts cluster.Options, short *cluster.Metrics) *cluster.Metrics {
	limits := opts.Limits.OrDefaults()
	if opts.Sample <= 0 || !short.HasFewSyncs(limits) || short.SlowSyncs(limits) == 0 {
		return short
	}
	began := short.ReadAt.Add(-time.Duration(short.SampleSeconds * float64(time.Second)))
	long := short
	for long.SlowSyncs(limits) < cluster.EnoughSlowSyncs {
		left := opts.MaxSample - time.Since(began)
		if left <= 0 || sleep.For(ctx, min(left, opts.Sample)) != nil {
			return short
		}
		page, readAt, err := p.readDatedPage(ctx, access, opts)
		if err != nil || p.isForeign(page) {
			return short
		}
		long = cluster.Measure(short.First, page, readAt.Sub(began))
		long.First, long.Last, long.ReadAt = short.First, page, readAt
	}
	return long
}
