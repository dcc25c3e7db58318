package etcd

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// ExplainLostQuorum names the cause of a timeout that [Diagnose] has returned, if all members that
// answer lack a leader. serializable is whether the command has the flag --consistency.
func ExplainLostQuorum(ctx context.Context, c Config, err error, serializable bool) error {
	if !IsSilent(err) || !c.IsLeaderless(ctx) {
		return err
	}
	next := "most members are down, or this member is cut off from them; find out which:\n  etcdkit health"
	if serializable && c.Auth.Password == "" { // a login requires quorum
		next += "\nto read without quorum, add --consistency s; the result may be outdated"
	}
	return hint.Replace(fmt.Errorf("no quorum: the member responds but has no leader: %w", err), "%s", next)
}

// IsLeaderless reports whether at least one endpoint answers, and all that answer lack a leader. It needs no login.
func (c Config) IsLeaderless(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
	defer cancel()
	var lacksLeader, hasLeader atomic.Bool
	var wg sync.WaitGroup
	for _, endpoint := range c.Endpoints {
		wg.Go(func() {
			switch err := c.At(endpoint).requireLeader(ctx); {
			case errors.Is(rpctypes.Error(err), rpctypes.ErrNoLeader):
				lacksLeader.Store(true)
			case !couldBeConnection(err):
				hasLeader.Store(true)
			}
		})
	}
	wg.Wait()
	return lacksLeader.Load() && !hasLeader.Load()
}

// requireLeader sends a request that a member without a leader refuses before it checks credentials.
func (c Config) requireLeader(ctx context.Context) error {
	c.Auth, c.FailFast, c.Patience = Auth{}, true, nil
	cfg, err := c.Client()
	if err != nil {
		return err
	}
	cfg.Context = ctx
	client, err := clientv3.New(cfg)
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = etcdserverpb.NewMaintenanceClient(client.ActiveConnection()).Status(clientv3.WithRequireLeader(ctx), &etcdserverpb.StatusRequest{})
	return err
}
