package app

import (
	"context"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// quotaTimeout limits the wait for a member that is down or hidden. The others show the size of the same data.
const quotaTimeout = 2 * time.Second

// Quota is the room in the database of a cluster.
type Quota struct {
	a       *App
	facts   cluster.Facts
	program []string // the beginning of a command for this cluster
}

// Quota asks the members of the selected cluster for their sizes. With --ignore-space, everything fits.
func (a *App) Quota(ctx context.Context) (Quota, error) {
	if a.Global.IgnoreSpace {
		return Quota{}, nil
	}
	access, endpoints, err := a.Access(ctx, nil)
	if err != nil {
		return Quota{}, err
	}
	access.Handshake = nil
	return a.askQuota(ctx, access, endpoints, nil)
}

// QuotaOf is Quota for another cluster, which these flags select in a next step.
func (a *App) QuotaOf(ctx context.Context, conn etcd.Config, flags []string) (Quota, error) {
	cfg, err := conn.Client()
	if err != nil || a.Global.IgnoreSpace {
		return Quota{}, err
	}
	dial := func(ctx context.Context, endpoint string) (ask.Client, error) {
		client, err := etcd.Dial(ctx, conn.At(endpoint))
		if err != nil {
			return nil, err // a nil pointer would be a Client that is not nil
		}
		return client, nil
	}
	return a.askQuota(ctx, ask.Access{Dial: dial, Scrape: ask.Scraper(HTTPClient(conn, cfg.TLS), nil), Now: a.Now}, conn.Endpoints, flags)
}

func (a *App) askQuota(ctx context.Context, access ask.Access, endpoints, flags []string) (q Quota, err error) {
	q = Quota{a: a, program: append([]string{"etcdkit"}, flags...)}
	hasStatus := func(m cluster.Member) bool { return m.Status != nil }
	for _, timeout := range slices.Compact([]time.Duration{min(quotaTimeout, a.Global.CommandTimeout), a.Global.CommandTimeout}) {
		q.facts, err = ask.Gather(ctx, access, endpoints, cluster.Options{Timeout: timeout, Reads: 1})
		if err != nil || slices.ContainsFunc(q.facts.Members, hasStatus) {
			return q, Judged(err)
		}
	}
	a.Remind("the room in the quota was not checked, because no member has reported its size")
	return q, nil
}

// Fits reports whether Admit would neither refuse nor warn.
func (q Quota) Fits(load etcd.Load) bool {
	warning, err := maintain.GuardQuota(q.facts, load)
	return warning == "" && err == nil
}

// Admit refuses writes that do not fit. It only warns if the quota is assumed.
func (q Quota) Admit(load etcd.Load) error {
	warning, err := maintain.GuardQuota(q.facts, load)
	if warning != "" {
		q.a.Warn("%s", warning)
	}
	return cli.Guard(hint.With(err, "make room by discarding all old revisions; if you still need them, save a snapshot first:%s\n"+
		"or delete keys, or raise --quota-backend-bytes on all members; --ignore-space writes anyway",
		hint.Command(append(slices.Clone(q.program), "defrag-all", "--compact", "--keep", "0", "--all")...)))
}
