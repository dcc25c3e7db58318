package peerports

import (
	"context"
	"errors"
	"net"
	"net/url"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot/continuation"
)

// This file asks client ports what peer ports do not say.

// Client is the part of *clientv3.Client that a scan uses.
type Client interface {
	continuation.Getter
	MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error)
	Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error)
	Close() error
}

// Status is how far the data of a node has come.
type Status struct {
	Member    uint64 // as which it runs
	Version   string
	Revision  int64
	RaftIndex uint64
	HasLeader bool
	// Replaces are the IDs of the clusters that a restore has replaced with this one, as they are printed.
	Replaces []string
	// IsNew means that it has only what a new control plane writes. It is read only for a member that is alone.
	IsNew bool
}

// pingTime limits the first contact with a client port. A client would keep trying.
const pingTime = time.Second

func (p Ports) ping(ctx context.Context, target string) error {
	ctx, cancel := context.WithTimeout(ctx, max(pingTime, p.Patience))
	defer cancel()
	return p.Ping(ctx, target)
}

// Inquire adds the status to each observation that has an answer.
func (p Ports) Inquire(ctx context.Context, s Scan) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	var wg sync.WaitGroup
	for i, seen := range s {
		if seen.Err == nil && seen.Endpoint() != "" && (seen.Tie.IsKnown() || !p.LogsIn) {
			wg.Go(func() { s[i].Status, s[i].IsWaiting = p.statusOf(ctx, seen) })
		}
	}
	wg.Wait()
}

func (p Ports) statusOf(ctx context.Context, seen Observation) (_ *Status, isWaiting bool) {
	if err := p.ping(ctx, seen.Endpoint()); err != nil {
		failure, isOfNetwork := errors.AsType[*net.OpError](err)
		isConnected := !isOfNetwork || failure.Op != "dial"
		return nil, isConnected && etcd.IsUnreachable(err)
	}
	client, err := p.Dial(ctx, seen.Endpoint())
	if err != nil {
		return nil, false
	}
	defer client.Close()
	resp, err := client.Status(ctx, seen.Endpoint())
	if err != nil || resp.Header.GetClusterId() != seen.Cluster {
		return nil, false
	}
	status := &Status{
		Member: resp.Header.GetMemberId(), Version: resp.Version, Revision: resp.Header.GetRevision(), RaftIndex: resp.RaftIndex,
		HasLeader: resp.Leader != 0, Replaces: ReplacedBy(ctx, client, seen.Cluster),
	}
	seen.Status = status
	status.IsNew = status.Revision > 1 && Side{Scan{seen}}.MayHaveStartedEmpty() && HasOnlyNewKeys(ctx, client)
	return status, false
}

// ReplacedBy returns the IDs of the clusters that a restore has replaced with the one of a client.
func ReplacedBy(ctx context.Context, client continuation.Getter, cluster uint64) (ids []string) {
	claims, _ := continuation.Read(ctx, client, cluster) // without them, the advice offers both ways
	for _, claim := range claims {
		ids = append(ids, claim.ClusterID)
	}
	return ids
}

// OtherClusterAt returns the other cluster that runs at the address of a member of own, or nil.
func (p Ports) OtherClusterAt(ctx context.Context, own Observation, member Peer) *Observation {
	look := func() *Observation {
		seen := p.Ask(ctx, member)[0]
		hasNoClientURL := len(member.ClientURLs) == 0 // otherwise the caller has asked there
		if seen.Err != nil && hasNoClientURL && !(seen.State == Stopped && IsLoopback(seen.URL)) {
			seen.URL, seen.Roster, seen.Err = p.askAtSamePort(ctx, own, member)
		}
		if seen.Err != nil || len(seen.Members) == 0 || !seen.IsOtherCluster(own) {
			return nil
		}
		seen.State = Runs
		return &seen
	}
	if len(member.PeerURLs) == 0 || look() == nil || sleep.For(ctx, replayPause) != nil {
		return nil
	}
	return look()
}

var errNotListed = errors.New("no cluster there lists that node")

// askAtSamePort asks the host of a member whose peer port is closed to this one, at the client port that own uses.
func (p Ports) askAtSamePort(ctx context.Context, own Observation, member Peer) (endpoint string, found etcd.Roster, err error) {
	if len(own.ClientURLs) == 0 {
		return "", found, errNotListed
	}
	at, err := url.Parse(own.ClientURLs[0])
	if err != nil {
		return "", found, err
	}
	at.Host = net.JoinHostPort(member.Host(), at.Port())
	ctx, cancel := context.WithTimeout(ctx, pingTime)
	defer cancel()
	if err := p.Ping(ctx, at.String()); err != nil {
		return "", found, err
	}
	client, err := p.Dial(ctx, at.String())
	if err != nil {
		return "", found, err
	}
	defer client.Close()
	list, err := client.MemberList(ctx, clientv3.WithSerializable())
	if err != nil {
		return "", found, err
	}
	found = etcd.RosterOf(list)
	if !found.Lists(member.PeerURLs) {
		return "", found, errNotListed
	}
	return at.String(), found, nil
}
