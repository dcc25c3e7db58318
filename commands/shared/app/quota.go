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
	// InsteadOfCompaction, if set, is the advice of a command that reads old revisions of this cluster.
	InsteadOfCompaction string

	a       *App
	conn    etcd.Config
	access  ask.Access
	program []string // the beginning of a command for this cluster
	facts   cluster.Facts
}

// Quota asks the members of the selected cluster for their sizes. With --ignore-space, everything fits.
func (a *App) Quota(ctx context.Context) (*Quota, error) {
	conn, err := a.Connection()
	if err != nil {
		return nil, err
	}
	access, _, err := a.Access(ctx, nil)
	if err != nil {
		return nil, err
	}
	access.Handshake = nil
	q := &Quota{a: a, conn: conn, access: access, program: []string{"etcdkit"}}
	return q, q.gather(ctx)
}

// QuotaOf is Quota for another cluster, which these flags select in a next step.
func (a *App) QuotaOf(ctx context.Context, conn etcd.Config, flags []string) (*Quota, error) {
	cfg, err := conn.Client()
	if err != nil {
		return nil, err
	}
	dial := func(ctx context.Context, endpoint string) (ask.Client, error) {
		client, err := etcd.Dial(ctx, conn.At(endpoint))
		if err != nil {
			return nil, err // a nil pointer would be a Client that is not nil
		}
		return client, nil
	}
	access := ask.Access{Dial: dial, Scrape: ask.Scraper(HTTPClient(conn, cfg.TLS), nil), Now: a.Now}
	q := &Quota{a: a, conn: conn, access: access, program: append([]string{"etcdkit"}, flags...)}
	return q, q.gather(ctx)
}

func (q *Quota) gather(ctx context.Context) (err error) {
	if q.a.Global.IgnoreSpace {
		return nil
	}
	longest := q.a.Global.CommandTimeout
	for _, timeout := range slices.Compact([]time.Duration{min(quotaTimeout, longest), longest}) {
		q.facts, err = ask.Gather(ctx, q.access, q.conn.Endpoints, cluster.Options{Timeout: timeout, Reads: 1})
		if err != nil || slices.ContainsFunc(q.facts.Members, func(m cluster.Member) bool { return m.Status != nil }) {
			return Judged(err)
		}
	}
	q.a.Note("the room in the quota was not checked, because no member has reported its size")
	return nil
}

// Fits reports whether Admit would neither refuse nor warn.
func (q *Quota) Fits(load etcd.Load) bool {
	warning, err := maintain.GuardQuota(q.facts, load)
	return warning == "" && err == nil
}

// Admit refuses writes that do not fit. It only warns if the quota is assumed.
func (q *Quota) Admit(ctx context.Context, load etcd.Load) error {
	if !q.Fits(load) && !q.a.isDryRun {
		q.a.RefreshSizes(ctx, q.conn)
		if err := q.gather(ctx); err != nil {
			return err
		}
	}
	warning, err := maintain.GuardQuota(q.facts, load)
	if warning != "" {
		q.a.Warn("%s", warning)
	}
	if err == nil {
		return nil
	}
	if slices.ContainsFunc(q.facts.Members, func(m cluster.Member) bool {
		return m.Status != nil && 0 < m.Status.QuotaBytes && m.Status.QuotaBytes < load.Need()
	}) {
		return cli.Guard(hint.With(err, "not even an empty database has that room: select fewer keys, or raise --quota-backend-bytes on all members; --ignore-space writes anyway"))
	}
	if q.InsteadOfCompaction != "" {
		return cli.Guard(hint.With(err, "%s\nor raise --quota-backend-bytes on all members; --ignore-space writes anyway", q.InsteadOfCompaction))
	}
	repair := []string{"defrag-all", "--compact", "--keep", "0", "--all"}
	if slices.ContainsFunc(q.facts.Members, func(m cluster.Member) bool { return m.Status != nil && len(m.Status.Alarms) > 0 }) {
		repair = []string{"alarm", "recover", "--keep", "0"}
	}
	err = hint.With(err, "if old revisions take the room, discard them all; if you still need them, save a snapshot first:%s\n"+
		"or delete keys, or raise --quota-backend-bytes on all members; --ignore-space writes anyway", hint.Command(slices.Concat(q.program, repair)...))
	if q.a.isDryRun {
		err = hint.Append(err, "etcd counts the room that a compaction has freed only after a write, which a dry run does not make")
	}
	return cli.Guard(err)
}

// RefreshSizes makes a cluster count the pages that a compaction has freed. If that fails, its sizes stay as they are.
func (a *App) RefreshSizes(ctx context.Context, conn etcd.Config) {
	client, err := etcd.Dial(ctx, conn)
	if err != nil {
		return
	}
	defer client.Close()
	_ = maintain.RefreshSizes(ctx, func(write func(context.Context, maintain.Operator) error) {
		ctx, cancel := a.Timeout(ctx)
		defer cancel()
		_ = write(ctx, client)
	})
}
