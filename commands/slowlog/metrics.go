package slowlog

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/slowlog"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

// readHistograms asks the member of this node with the node's own certificates, whichever cluster the settings select.
func readHistograms(ctx context.Context, node distro.Node) ([]slowlog.Histogram, error) {
	if node.LocalURL == "" {
		return nil, errors.New("its address is unknown")
	}
	cfg, err := etcd.Config{Endpoints: []string{node.LocalURL}, TLS: node.TLS}.Client()
	if err != nil {
		return nil, err
	}
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{TLSClientConfig: cfg.TLS, DisableKeepAlives: true}}
	scrape := ask.Scraper(client, nil)
	page, err := scrape(ctx, node.LocalURL)
	if err != nil && len(node.MetricsURLs) > 0 {
		page, err = scrape(ctx, node.MetricsURLs[0])
	}
	return slowlog.HistogramsOf(page), err
}

const histogramsTitle = "This member since its start, not only in the slow periods"

func histogramLines(all []slowlog.Histogram) (lines []string) {
	for _, h := range all {
		line := fmt.Sprintf("%d of %d %s took more than %s", h.Slow, h.Count, h.Name, output.Seconds(h.LimitSeconds))
		if h.Supports != "" {
			line += ", which points to the " + h.Supports.Name()
		}
		lines = append(lines, line)
	}
	return lines
}
