package snapshot

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/peers"
	"github.com/etcdkit/etcdkit/snapshot"
)

// source returns the cluster that the flags select.
func (f *saveFlags) source(ctx context.Context, a *app.App) (snapshot.Source, error) {
	return clusterSource(ctx, a, f.cluster, f.metrics)
}

// clusterSource returns the selected endpoints, or all members of their cluster.
func clusterSource(ctx context.Context, a *app.App, allMembers bool, metricsURLs []string) (snapshot.Source, error) {
	conn, err := a.Connection()
	if err != nil {
		return snapshot.Source{}, err
	}
	if err := a.OneCluster(ctx, conn); err != nil {
		return snapshot.Source{}, err
	}
	a.NoteOtherEtcds("snapshot", "save", "REPO")
	access, endpoints, err := a.Access(ctx, metricsURLs)
	if err != nil {
		return snapshot.Source{}, err
	}
	src := snapshot.Source{
		Endpoints: endpoints,
		Dial: func(ctx context.Context, endpoint string) (snapshot.Client, error) {
			return a.Dial(ctx, conn.At(endpoint))
		},
		Explain: access.Explain,
		Defragmenting: func(ctx context.Context, endpoint string) (bool, error) {
			page, err := access.Scrape(ctx, endpoint)
			return page.Defragmenting(), err
		},
	}
	if !allMembers {
		return src, nil
	}
	members, err := a.ListMembers(ctx, conn)
	if err != nil && !access.Final(err) {
		if others := peers.Endpoints(ctx, a); len(others) > 0 {
			a.Warn("the etcd of this node does not answer; asking the other members")
			conn, endpoints = conn.At(others...), others
			members, err = a.ListMembers(ctx, conn)
		}
	}
	if err != nil {
		return src, fmt.Errorf("list members: %w", err)
	}
	src.Endpoints = nil
	reached := false
	for _, v := range a.Visits(ctx, conn, members) {
		src.Endpoints, reached = append(src.Endpoints, v.Endpoint), reached || v.Seen || slices.Contains(endpoints, v.Endpoint)
	}
	if !reached { // a load balancer serves a snapshot, whoever answers there
		src.Endpoints = append(src.Endpoints, endpoints...)
	}
	return src, nil
}
