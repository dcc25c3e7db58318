package archiver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot"
)

const (
	// clusterTimeout limits the question to which cluster an endpoint belongs. It delays the lock if a member hangs.
	clusterTimeout = 3 * time.Second
	// listEvery is the time between two requests for the members.
	listEvery = 5 * time.Second
)

// errOtherCluster means that an endpoint belongs to a cluster that has existed beside the archived one.
var errOtherCluster = errors.New("the endpoint belongs to another cluster; to archive that one, restart this run")

// endpoints is what a run knows about its endpoints. It is shared by the goroutines of an archiver.
type endpoints struct {
	mu        sync.Mutex
	all       []string
	skipped   []string // those that belonged to another cluster at the last check
	cluster   uint64   // ID of the archived cluster; 0 if it is unknown, or if the run can only have one endpoint
	strangers []uint64 // IDs of the clusters that have answered beside it

	// byCluster contains the endpoints of each cluster that was archived. Only a cluster itself can remove one of its
	// endpoints, so a run that has mistaken another cluster for a restored one can return.
	byCluster map[uint64][]string
	members   string // the members whose endpoints were located last
}

// list returns all endpoints.
func (e *endpoints) list() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.all
}

// own returns the endpoints without the skipped ones.
func (e *endpoints) own() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(e.all), func(endpoint string) bool { return slices.Contains(e.skipped, endpoint) })
}

// archived returns the ID of the archived cluster.
func (e *endpoints) archived() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.cluster
}

// sort selects the archived cluster by the cluster IDs of some endpoints, and skips the endpoints of other clusters. It returns
// a warning for each new cluster among these.
func (e *endpoints) sort(asked []string, ids []uint64) (warnings []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.cluster, e.skipped = chooseCluster(ids, e.cluster, e.strangers), nil
	if e.byCluster == nil && e.cluster != 0 {
		e.byCluster = map[uint64][]string{e.cluster: e.all}
	}
	e.strangers = slices.DeleteFunc(e.strangers, func(id uint64) bool { return id == e.cluster })
	for i, id := range ids {
		if id == 0 || id == e.cluster {
			continue
		}
		if e.skipped = append(e.skipped, asked[i]); !slices.Contains(e.strangers, id) {
			e.strangers = append(e.strangers, id)
			warnings = append(warnings, fmt.Sprintf("skipping %s: it belongs to cluster %s, not to %s", asked[i], output.ID(id), output.ID(e.cluster)))
		}
	}
	return warnings
}

// knowsMembers reports whether the endpoints of these members were located last.
func (e *endpoints) knowsMembers(members string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.members == members
}

// replace sets the endpoints of a cluster's members. It returns the new endpoints, and those that were dropped.
func (e *endpoints) replace(cluster uint64, members string, located []string) (added, dropped []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.byCluster[cluster], e.members = located, members
	known := slices.Concat(slices.Collect(maps.Values(e.byCluster))...)
	var all []string
	for _, endpoint := range slices.Concat(e.all, located) {
		switch {
		case slices.Contains(all, endpoint):
		case !slices.Contains(known, endpoint):
			dropped = append(dropped, endpoint)
		case slices.Contains(e.all, endpoint):
			all = append(all, endpoint)
		default:
			all, added = append(all, endpoint), append(added, endpoint)
		}
	}
	e.all = all
	return added, dropped
}

// chooseCluster returns the cluster that answers at the most endpoints; in a tie, the current one. While the current one is
// silent, a stranger does not replace it, but an unknown cluster does, because a restore looks like that.
func chooseCluster(ids []uint64, current uint64, strangers []uint64) uint64 {
	answers := map[uint64]int{}
	for _, id := range ids {
		answers[id]++
	}
	delete(answers, 0)
	chosen := current
	for _, id := range ids {
		if answers[id] > answers[chosen] && (answers[current] > 0 || !slices.Contains(strangers, id)) {
			chosen = id
		}
	}
	return chosen
}

// ownEndpoints returns the endpoints without those that now belong to another cluster, such as a member that was removed
// and started again with an empty disk.
func (a *archiver) ownEndpoints(ctx context.Context) ([]string, error) {
	all := a.endpoints.list()
	if len(all) == 1 && a.Locate == nil {
		return all, nil
	}
	for _, warning := range a.endpoints.sort(all, a.clusterIDs(ctx, all)) {
		a.warn("%s", warning)
	}
	own := a.endpoints.own()
	if len(own) == 0 {
		return nil, fmt.Errorf("%s: %w", all[0], errOtherCluster)
	}
	return own, nil
}

// checkCluster returns an error if an endpoint that has answered for a cluster must be skipped.
func (a *archiver) checkCluster(ctx context.Context, cluster uint64) error {
	if cluster == a.endpoints.archived() {
		return nil
	}
	_, err := a.ownEndpoints(ctx) // the other cluster may have replaced the archived one
	if archived := a.endpoints.archived(); err != nil || archived != 0 && archived != cluster {
		return errOtherCluster
	}
	return nil
}

// ownSource returns the source for a base.
func (a *archiver) ownSource() snapshot.Source {
	src := a.Source
	src.Endpoints = a.endpoints.own()
	return src
}

// clusterIDs returns the cluster of each endpoint, 0 if it serves no linearizable read.
func (a *archiver) clusterIDs(ctx context.Context, all []string) []uint64 {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	ids := make([]uint64, len(all))
	var wg sync.WaitGroup
	for i, endpoint := range all {
		wg.Go(func() {
			if client, now, err := a.connectTo(ctx, endpoint); err == nil {
				ids[i] = now.Header.GetClusterId()
				_ = client.Close() // it only read
			}
		})
	}
	wg.Wait()
	return ids
}

// followMembers updates the endpoints of the run and of the lock's client when members are added or removed, until this
// client is closed. An unanswered request changes nothing.
func (a *archiver) followMembers(client *clientv3.Client) {
	for ctx := client.Ctx(); sleep.For(ctx, listEvery) == nil; {
		asking, cancel := context.WithTimeout(ctx, askTimeout)
		list, err := client.MemberList(asking)
		if cancel(); err != nil || a.checkCluster(ctx, list.Header.GetClusterId()) != nil || a.endpoints.archived() == 0 {
			continue
		}
		if !a.locateMembers(ctx, list.Header.GetClusterId(), list.Members) {
			continue
		}
		if own, err := a.ownEndpoints(ctx); err == nil {
			client.SetEndpoints(own...)
		}
	}
}

// locateMembers finds the endpoints of the voting members that have started, and reports whether these members have changed.
func (a *archiver) locateMembers(ctx context.Context, cluster uint64, members []*pb.Member) (changed bool) {
	members = slices.DeleteFunc(members, func(m *pb.Member) bool { return m.GetIsLearner() || len(m.GetClientURLs()) == 0 })
	described := ""
	for _, m := range members { // etcd sorts them by ID
		described += fmt.Sprintln(m.GetID(), m.GetClientURLs())
	}
	if a.endpoints.knowsMembers(described) {
		return false
	}
	located := a.Locate(ctx, members)
	if len(located) == 0 || ctx.Err() != nil {
		return false
	}
	added, dropped := a.endpoints.replace(cluster, described, located)
	for _, endpoint := range added {
		a.note("the members have changed: now also using %s", endpoint)
	}
	for _, endpoint := range dropped {
		a.note("the members have changed: no longer using %s", endpoint)
	}
	return true
}
