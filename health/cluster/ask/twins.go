package ask

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// findTwins returns the endpoints at which separate clusters answer as the same member. It sends no request unless
// two endpoints have answered with the same ID.
func findTwins(ctx context.Context, probes []*probe, opts cluster.Options) etcd.Twins {
	clients := map[string]Client{}
	var suspects []string
	for _, p := range probes {
		hasSameID := func(other *probe) bool { return other != p && other.who == p.who }
		if p.list != nil && slices.ContainsFunc(probes, hasSameID) {
			clients[p.Endpoint] = p.client
			suspects = append(suspects, p.Endpoint)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, opts.RequestTimeout())
	defer cancel()
	return etcd.FindTwins(ctx, suspects, func(ctx context.Context, endpoint string) (*clientv3.MemberListResponse, error) {
		return clients[endpoint].MemberList(ctx, clientv3.WithSerializable())
	})
}

// separateTwins returns etcd.ErrTwoClusters if the probes have reached twins. A repeated check stays with the cluster that
// it knows instead: it closes and removes the probes of the others, and records them as a problem.
func separateTwins(ctx context.Context, f *cluster.Facts, probes []*probe, opts cluster.Options) ([]*probe, error) {
	twins := findTwins(ctx, probes, opts)
	known := slices.IndexFunc(twins, func(t etcd.Twin) bool { return opts.Previous != nil && opts.Previous.HasMemberAt(t.Endpoint) })
	if known < 0 {
		return probes, twins.Err()
	}
	return slices.DeleteFunc(probes, func(p *probe) bool {
		isOther := func(t etcd.Twin) bool { return t.Endpoint == p.Endpoint && t.Members != twins[known].Members }
		if !slices.ContainsFunc(twins, isOther) {
			return false
		}
		f.OtherClusters = append(f.OtherClusters, (&otherMemberError{p.Endpoint, p.who.member, p.who.cluster}).answer())
		closeAll([]*probe{p})
		return true
	}), nil
}
