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
	"github.com/etcdkit/etcdkit/internal/hint"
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
			if clientURL == node.LocalURL {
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
		case clientURL == node.LocalURL:
			return nil, fmt.Errorf("%w; %s does not return them either", err, strings.Join(pages, " or "))
		}
		return nil, errors.New("its metrics cannot be read from this node")
	}
}

// NoteOtherEtcds names the other clusters of this node, because each needs its own backup.
// Call Connection first.
func (a *App) NoteOtherEtcds(command ...string) {
	node := a.Global.Found
	if a.Global.Typed("endpoints") { // the user has chosen the cluster
		return
	}
	for _, other := range node.Others {
		line := append([]string{"etcdkit", "--discover", node.Name, "--endpoints", other}, command...)
		a.Note("this node uses a second etcd, usually for events; it needs its own checks and backups:%s", hint.Command(line...))
	}
}
