package app

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/distro"
)

// otherPortTimeout limits the first request to a port for metrics, which a firewall may hide.
const otherPortTimeout = time.Second

// scraper returns an Access.Scrape that also tries the ports at which the distribution serves
// metrics, unless the user has named the pages.
func scraper(client *http.Client, metricsURLs []string, node distro.Node) func(context.Context, string) (cluster.Samples, error) {
	usual := ask.Scraper(client, metricsURLs)
	if len(metricsURLs) > 0 {
		return usual
	}
	var found sync.Map // the page of each client URL that does not serve it
	return func(ctx context.Context, clientURL string) (cluster.Samples, error) {
		if page, ok := found.Load(clientURL); ok {
			return usual(ctx, page.(string))
		}
		samples, err := usual(ctx, clientURL)
		pages := node.MetricsOf(clientURL)
		if err == nil || ctx.Err() != nil || len(pages) == 0 {
			return samples, err
		}
		for _, page := range pages {
			once, cancel := context.WithTimeout(ctx, otherPortTimeout)
			if node.IsLocal(clientURL) {
				once = ctx
			}
			samples, otherErr := usual(once, page)
			cancel()
			if otherErr == nil {
				found.Store(clientURL, page)
				return samples, nil
			}
		}
		switch {
		case node.Name == "":
			return nil, fmt.Errorf("%w; if they are on another port, pass --metrics-urls", err)
		case node.IsLocal(clientURL):
			return nil, fmt.Errorf("%w; %s does not return them either", err, strings.Join(pages, " or "))
		}
		return nil, errors.New("its metrics cannot be read from this node")
	}
}
