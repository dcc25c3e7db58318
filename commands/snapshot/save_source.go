package snapshot

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/peers"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/snapshot"
)

// A reach says which members a command may use.
type reach int

const (
	onlyEndpoints reach = iota
	allMembers
	// presumedMembers is allMembers for a save, which can check the members that only this node knows against its repository.
	presumedMembers
)

// source returns the cluster that the flags select. widest is the reach with --cluster.
func (f *saveFlags) source(ctx context.Context, a *app.App, widest reach) (snapshot.Source, error) {
	if !f.cluster {
		widest = onlyEndpoints
	}
	return clusterSource(ctx, a, widest, f.metrics)
}

// clusterSource returns the selected endpoints, or all members of their cluster.
func clusterSource(ctx context.Context, a *app.App, r reach, metricsURLs []string) (snapshot.Source, error) {
	conn, err := a.Connection()
	if err != nil {
		return snapshot.Source{}, err
	}
	if err := a.OneCluster(ctx, conn); err != nil {
		return snapshot.Source{}, err
	}
	a.NoteOtherEtcds(ctx, "snapshot", "save", "REPO")
	warnOfOtherFiles(a, a.Relation(ctx))
	access, endpoints, err := a.Access(ctx, metricsURLs)
	if err != nil {
		return snapshot.Source{}, err
	}
	src := snapshot.Source{
		Endpoints: endpoints,
		Timeout:   conn.Patience.Limit(),
		Dial: func(ctx context.Context, endpoint string) (snapshot.Client, error) {
			return a.Dial(ctx, conn.At(endpoint))
		},
		Explain: access.Explain,
		Defragmenting: func(ctx context.Context, endpoint string) (bool, error) {
			page, err := access.Scrape(ctx, endpoint)
			return page.Defragmenting(), err
		},
	}
	if r == onlyEndpoints {
		return src, nil
	}
	members, err := a.ListMembers(ctx, conn)
	isPresumed := a.Relation(ctx).Proof == distro.ByPlainAddress
	if err != nil && !access.Final(err) && (!isPresumed || r == presumedMembers) {
		if others := peers.Endpoints(ctx, a); len(others) > 0 {
			a.Warn("the etcd of this node does not answer; asking the other members")
			conn, endpoints = conn.At(others...), others
			members, err = a.ListMembers(ctx, conn)
			if isPresumed && err == nil {
				a.Redirect(others)
				src.Presumed, err = a.AskClusterID(ctx)
			}
		}
	}
	if etcd.AcceptsConnections(err) { // a login waits for a defragmentation, and so does the save
		return src, nil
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

// warnOfOtherFiles warns if the user asks for the files of this node in the backup of a cluster that may not be its own.
func warnOfOtherFiles(a *app.App, r app.Relation) {
	if a.Global.IsTypedOn("node-files") && r.Other.Name != "" {
		a.Warn("--node-files stores the files of this node, although its etcd is not known to belong to this cluster")
	}
}
