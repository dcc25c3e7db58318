package archiver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot"
)

// clusterTimeout limits the question to which cluster an endpoint belongs. It delays the lock if a member hangs.
const clusterTimeout = 3 * time.Second

// errOtherCluster means that an endpoint belongs to a cluster that has existed beside the archived one.
var errOtherCluster = errors.New("the endpoint belongs to another cluster; to archive that one, restart this run")

// ownEndpoints returns the endpoints without those that now belong to another cluster, such as a member that was removed
// and started again with an empty disk.
func (a *archiver) ownEndpoints(ctx context.Context) (own []string, err error) {
	all := a.Source.Endpoints
	if len(all) == 1 {
		return all, nil
	}
	ids := a.clusterIDs(ctx)
	a.cluster = chooseCluster(ids, a.cluster, a.strangers)
	a.strangers = slices.DeleteFunc(a.strangers, func(id uint64) bool { return id == a.cluster })
	for i, id := range ids {
		switch {
		case id == 0 || id == a.cluster:
			own = append(own, all[i])
		case !slices.Contains(a.strangers, id):
			a.strangers = append(a.strangers, id)
			a.warn("skipping %s: it belongs to cluster %s, not to %s; remove it from the endpoints", all[i], output.ID(id), output.ID(a.cluster))
		}
	}
	if len(own) == 0 {
		return nil, fmt.Errorf("%s: %w", all[0], errOtherCluster)
	}
	a.own.Store(&own)
	return own, nil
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

// checkCluster returns an error if an endpoint that has answered for a cluster must be skipped.
func (a *archiver) checkCluster(ctx context.Context, endpoint string, cluster uint64) error {
	if cluster == a.cluster {
		return nil
	}
	own, err := a.ownEndpoints(ctx)
	if err != nil || !slices.Contains(own, endpoint) || slices.Contains(a.strangers, cluster) {
		return errOtherCluster
	}
	return nil
}

// ownSource returns the source for a base.
func (a *archiver) ownSource() snapshot.Source {
	src := a.Source
	if own := a.own.Load(); own != nil {
		src.Endpoints = *own
	}
	return src
}

// clusterIDs returns the cluster of each endpoint, 0 if it serves no linearizable read.
func (a *archiver) clusterIDs(ctx context.Context) []uint64 {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	ids := make([]uint64, len(a.Source.Endpoints))
	var wg sync.WaitGroup
	for i, endpoint := range a.Source.Endpoints {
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
