package app

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// admitInterval is the pause before asking silent endpoints again.
const admitInterval = time.Second

// lateWaitOfChanges is how long a command that changes a cluster waits for a slow endpoint, which may belong to another one.
const lateWaitOfChanges = 5 * time.Second

// listLife is how long new clients use the result for a list of endpoints. A command that runs for months outlives its members.
const listLife = 5 * time.Second

// lists caches the results for lists of endpoints, so that a short run asks only once.
type lists struct {
	mu  sync.Mutex
	all map[string]*endpointList
}

// endpointList is a list of endpoints that belong to one cluster. It is nil if no check
// was needed.
type endpointList struct {
	cluster   uint64
	answered  []string // empty if all endpoints are unreachable
	hasLeader bool     // at least one of them
	asked     time.Time
	admits    atomic.Bool
}

// serves reports whether an endpoint should get requests. A member that is cut off from the others would let them time out.
func (l *endpointList) serves(a etcd.Answer) bool {
	return a.ClusterID == l.cluster && (a.HasLeader || !l.hasLeader)
}

// OneCluster returns an error if the endpoints of c belong to several clusters, because
// the client library would send each request to any of them. It checks nothing for a
// single endpoint, and nothing under upstream's names.
func (a *App) OneCluster(ctx context.Context, c etcd.Config) error {
	_, err := a.oneCluster(ctx, c)
	return err
}

func (a *App) checksEndpoints(c etcd.Config) bool {
	return a.Dialect == cli.Native && len(c.Endpoints) > 1
}

func (a *App) oneCluster(ctx context.Context, c etcd.Config) (*endpointList, error) {
	if !a.checksEndpoints(c) {
		return nil, nil //nolint:nilnil // no check needed
	}
	a.lists.mu.Lock()
	defer a.lists.mu.Unlock()
	key := strings.Join(c.Endpoints, "\n")
	known := a.lists.all[key]
	if known != nil && time.Since(known.asked) < listLife {
		return known, nil
	}
	// The first answers select the cluster of the whole run. Later ones only say which of its members are up.
	selectsWhatChanges := a.changesCluster && known == nil
	if selectsWhatChanges {
		ctx = etcd.WithLateWait(ctx, lateWaitOfChanges)
	}
	bounded, cancel := a.timeoutAfter(ctx, max(a.Global.CommandTimeout, c.Patience.Limit()))
	defer cancel()
	answers, err := etcd.Clusters(bounded, c)
	found := answers.Found
	hasCluster := known != nil && len(known.answered) > 0
	if hasCluster { // the run stays with its cluster
		maps.DeleteFunc(found, func(_ string, answer etcd.Answer) bool { return answer.ClusterID != known.cluster })
		if len(found) == 0 {
			return known, nil
		}
	}
	if err != nil {
		return nil, etcd.Diagnose(ctx, c, err)
	}
	l, ids := &endpointList{asked: time.Now()}, map[string]uint64{}
	for ep, answer := range found {
		l.cluster, l.hasLeader, ids[ep] = answer.ClusterID, l.hasLeader || answer.HasLeader, answer.ClusterID
	}
	if err := ask.CheckOneCluster(ids); err != nil {
		return nil, cli.Usage(err)
	}
	if err := a.twinsAt(ctx, c.At(answers.SharingIDs()...)).Err(); err != nil {
		if hasCluster {
			return known, nil
		}
		return nil, cli.Usage(err)
	}
	if selectsWhatChanges && len(answers.Late) > 0 {
		a.Warn("no answer from %s, so it was not checked that all endpoints belong to one cluster; using cluster %s",
			strings.Join(etcd.Shown(answers.Late), ", "), output.ID(l.cluster))
	}
	for _, ep := range c.Endpoints {
		if answer, ok := found[ep]; ok && l.serves(answer) {
			l.answered = append(l.answered, ep)
		}
	}
	if a.lists.all == nil {
		a.lists.all = map[string]*endpointList{}
	}
	a.lists.all[key] = l
	return l, nil
}

func (a *App) twinsAt(ctx context.Context, c etcd.Config) etcd.Twins {
	ctx, cancel := a.Timeout(ctx)
	defer cancel()
	return c.Twins(ctx)
}

// answering returns c with the endpoints that responded, because the others may belong
// to another cluster. If none responded, it returns c, and the request will fail.
func (l *endpointList) answering(c etcd.Config) etcd.Config {
	if l == nil || len(l.answered) == 0 {
		return c
	}
	return c.At(l.answered...)
}

// admitLater adds the other endpoints to the client as soon as they serve
// its cluster, for long-running commands. It does so for only one client of a run.
func (l *endpointList) admitLater(c etcd.Config, client *clientv3.Client) {
	if l == nil || len(l.answered) == 0 || len(l.answered) == len(c.Endpoints) || l.admits.Swap(true) {
		return
	}
	go func() {
		defer l.admits.Store(false)
		l.admit(client.Ctx(), c, client)
	}()
}

func (l *endpointList) admit(ctx context.Context, c etcd.Config, client *clientv3.Client) {
	admitted := slices.Clone(l.answered)
	missing := slices.DeleteFunc(slices.Clone(c.Endpoints), func(ep string) bool { return slices.Contains(admitted, ep) })
	for len(missing) > 0 {
		if sleep.For(ctx, admitInterval) != nil {
			return
		}
		bounded, cancel := context.WithTimeout(ctx, admitInterval)
		answers, _ := etcd.Clusters(bounded, c.At(missing...)) // silent endpoints are asked again
		cancel()
		before := len(admitted)
		for ep, answer := range answers.Found {
			if l.serves(answer) && !isTwin(ctx, c, ep, admitted) {
				admitted = append(admitted, ep)
			}
			if l.serves(answer) || answer.ClusterID != l.cluster {
				missing = slices.DeleteFunc(missing, func(m string) bool { return m == ep })
			}
		}
		if len(admitted) > before && ctx.Err() == nil {
			client.SetEndpoints(admitted...)
		}
	}
}

// isTwin reports whether an endpoint belongs to another cluster than the admitted ones, although it has their ID.
func isTwin(ctx context.Context, c etcd.Config, endpoint string, admitted []string) bool {
	ctx, cancel := context.WithTimeout(ctx, lateWaitOfChanges)
	defer cancel()
	return len(c.At(append([]string{endpoint}, admitted...)...).Twins(ctx)) > 0
}
