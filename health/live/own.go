package live

import (
	"context"
	"maps"
	"math"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
)

// tally is a number of requests.
type tally struct{ reads, others int }

func (t tally) plus(o tally) tally { return tally{t.reads + o.reads, t.others + o.others} }

// ownPage is how many requests of the monitor a metrics page counts, by endpoint. Requests run while the page is read,
// so only the limits are known.
type ownPage struct {
	least map[string]tally // had ended before the page was requested
	most  map[string]tally // had begun when it arrived
}

// ownRequests counts the requests of the monitor itself.
type ownRequests struct {
	mu           sync.Mutex
	begun, ended map[string]tally      // by endpoint
	pages        map[string][2]ownPage // the last two of each endpoint
}

// begin counts a request. The caller calls end when it has returned.
func (o *ownRequests) begin(endpoint string, kind tally) (end func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.begun == nil {
		o.begun, o.ended, o.pages = map[string]tally{}, map[string]tally{}, map[string][2]ownPage{}
	}
	endpoint = cluster.WithoutScheme(endpoint)
	o.begun[endpoint] = o.begun[endpoint].plus(kind)
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.ended[endpoint] = o.ended[endpoint].plus(kind)
	}
}

// beginPage notes that a metrics page is requested. The caller calls arrived if it gets the page.
func (o *ownRequests) beginPage(endpoint string) (arrived func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	least := maps.Clone(o.ended)
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		if endpoint := cluster.WithoutScheme(endpoint); o.pages != nil {
			o.pages[endpoint] = [2]ownPage{o.pages[endpoint][1], {least, maps.Clone(o.begun)}}
		}
	}
}

// ownLimits are the limits of the own requests that a process has counted.
type ownLimits struct {
	leastBefore, mostBefore tally // on the last page but one
	most                    tally // on the last page
}

// limits returns the limits for the pages of an endpoint. process lists the endpoints whose requests they count.
func (o *ownRequests) limits(endpoint string, process []string) (l ownLimits) {
	o.mu.Lock()
	defer o.mu.Unlock()
	pages := o.pages[cluster.WithoutScheme(endpoint)]
	for _, e := range process {
		e = cluster.WithoutScheme(e)
		l = ownLimits{l.leastBefore.plus(pages[0].least[e]), l.mostBefore.plus(pages[0].most[e]), l.most.plus(pages[1].most[e])}
	}
	return l
}

// subtract removes the own requests from the rates of a period. deducted is the sum of those that were removed
// so far. A request that one page has missed is therefore removed from the next period, and only once.
func (l ownLimits) subtract(r *Requests, seconds float64, deducted *tally) {
	others := func(rate float64, sum *int, leastBefore, mostBefore, most int) float64 {
		counted := int(math.Round(rate * seconds))
		*sum = min(max(*sum, leastBefore), mostBefore)
		own := min(counted, most-*sum)
		*sum += own
		return float64(counted-own) / seconds
	}
	r.Range = others(r.Range, &deducted.reads, l.leastBefore.reads, l.mostBefore.reads, l.most.reads)
	r.Other = others(r.Other, &deducted.others, l.leastBefore.others, l.mostBefore.others, l.most.others)
}

// access returns the access of the monitor, which count its requests.
func (m *Monitor) access() ask.Access {
	d := m.Access
	d.Dial = func(ctx context.Context, endpoint string) (ask.Client, error) {
		client, err := m.Access.Dial(ctx, endpoint)
		if err != nil {
			return nil, err
		}
		return countingClient{client, func(kind tally) func() { return m.own.begin(endpoint, kind) }}, nil
	}
	if m.Access.Scrape != nil {
		d.Scrape = func(ctx context.Context, endpoint string) (cluster.Samples, error) {
			arrived := m.own.beginPage(endpoint)
			samples, err := m.Access.Scrape(ctx, endpoint)
			if err == nil {
				arrived()
			}
			return samples, err
		}
	}
	return d
}

// countingClient counts its requests.
type countingClient struct {
	ask.Client
	begin func(kind tally) (end func())
}

func (c countingClient) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	defer c.begin(tally{reads: 1})()
	return c.Client.Get(ctx, key, opts...)
}

func (c countingClient) MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	defer c.begin(tally{others: 1})()
	return c.Client.MemberList(ctx, opts...)
}

func (c countingClient) Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error) {
	defer c.begin(tally{others: 1})()
	return c.Client.Status(ctx, endpoint)
}

func (c countingClient) HashKV(ctx context.Context, endpoint string, rev int64) (*clientv3.HashKVResponse, error) {
	defer c.begin(tally{others: 1})()
	return c.Client.HashKV(ctx, endpoint, rev)
}

func (c countingClient) AlarmList(ctx context.Context) (*clientv3.AlarmResponse, error) {
	defer c.begin(tally{others: 1})()
	return c.Client.AlarmList(ctx)
}
