package archiver_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestLongAnEndpointOfAnotherClusterIsSkipped(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r, other := newRig(t, 1), etcdtest.NewServers(t, etcdtest.ServerOptions{})
	r.Source.Endpoints = append(r.Source.Endpoints, other.Endpoints()...)
	stop := start(t, r.Options)
	r.awaitLog()
	other.Start()
	r.awaitArchived(r.write(1))
	_, err := r.client.Delete(t.Context(), watch.LockKey+"/", clientv3.WithPrefix()) // the run must get the lock again
	fail(t, err)
	etcdtest.Until(t, "a warning", func(context.Context) bool { return r.reported("skipping " + other.Endpoints()[0]) })
	r.awaitArchived(r.write(1))
	r.servers.Members[0].Kill() // the other cluster must not count as its replacement
	etcdtest.Until(t, "a refusal", func(context.Context) bool { return r.reported("to archive that one") || r.reported("acquire lock") })
	r.servers.Members[0].Start()
	r.awaitArchived(r.write(1))
	fail(t, stop())
	if now, err := etcdtest.Client(t, other.Endpoints()...).Get(t.Context(), "a"); err != nil || now.Header.Revision != 1 {
		t.Errorf("the other cluster was changed: %v, %v", now, err)
	}
}

func TestLongTheLockUsesOnlyMembersThatServe(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRigOf(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	var locking atomic.Pointer[clientv3.Client]
	connect := r.Connect
	r.Connect = func(ctx context.Context, endpoints ...string) (*clientv3.Client, error) {
		client, err := connect(ctx, endpoints...)
		locking.Store(client)
		return client, err
	}
	start(t, r.Options)
	r.awaitLog()
	uses := func(members int) func(context.Context) bool {
		return func(context.Context) bool { return len(locking.Load().Endpoints()) == members }
	}
	etcdtest.Until(t, "all members", uses(3))
	r.servers.Members[2].Kill()
	etcdtest.Until(t, "the two members that serve", uses(2))
	r.servers.Members[2].Start()
	etcdtest.Until(t, "all members again", uses(3))
}

// join adds a member to the cluster and starts it.
func (r *rig) join(add func(context.Context, []string) (*clientv3.MemberAddResponse, error)) *etcdtest.Server {
	r.t.Helper()
	m := r.servers.Join(r.t)
	etcdtest.Until(r.t, "a new member", func(ctx context.Context) bool {
		_, err := add(ctx, []string{m.PeerURL})
		return err == nil
	})
	m.Start()
	return m
}

func TestLongAStandbyOutlivesAllMembersThatItKnew(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRigOf(t, etcdtest.ServerOptions{Grows: true, Elections: true})
	first := r.servers.Members[0]
	active, stopActive := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func(opts archiver.Options) { ended <- archiver.Run(active, opts) }(r.Options)
	r.awaitLog()
	r.FollowMembers = true
	stop := start(t, r.Options)
	etcdtest.Until(t, "a standby", func(context.Context) bool { return r.reported("on standby") })
	old, err := r.client.Status(t.Context(), first.Endpoint)
	fail(t, err)
	second := r.join(r.client.MemberAdd)
	etcdtest.Until(t, "the new endpoint", func(context.Context) bool { return r.reported("also using the member at " + second.Endpoint) })
	r.client = etcdtest.Client(t, second.Endpoint)
	etcdtest.Until(t, "the removal", func(ctx context.Context) bool {
		_, err := r.client.MemberRemove(ctx, old.Header.MemberId)
		return err == nil || errors.Is(err, rpctypes.ErrMemberNotFound)
	})
	stopActive()
	if err := <-ended; err != nil {
		t.Logf("the active run, which has lost its only member: %v", err)
	}
	r.awaitArchived(r.write(3))
	fail(t, stop())
}

// A failure that another base cannot mend never causes one.
func TestALearnerProvidesNoBase(t *testing.T) {
	t.Parallel()
	r := newRigOf(t, etcdtest.ServerOptions{Grows: true})
	r.Source.Endpoints = append(r.Source.Endpoints, r.join(r.client.MemberAddAsLearner).Endpoint)
	r.once()
	learner, opts := r.Source, r.Save // a member can also lose its quorum right after the probe
	learner.Endpoints, opts.RequireQuorum = learner.Endpoints[1:], true
	if _, err := snapshot.Save(t.Context(), learner, r.Repository, opts); !errors.Is(err, snapshot.ErrNoMember) {
		t.Errorf("got %v, want that no member has quorum", err)
	}
	if all := r.bases(); len(all) != 1 || !all[0].Quorum {
		t.Errorf("%d backups, want one with quorum", len(all))
	}
}

// A load balancer can send the watch and the base to different clusters.
func TestTheFirstBaseComesFromTheWatchedCluster(t *testing.T) {
	t.Parallel()
	r, other := newRig(t, 1), etcdtest.StartServers(t, etcdtest.ServerOptions{})
	dial := r.Source.Dial
	r.Source.Dial = func(ctx context.Context, _ string) (snapshot.Client, error) { return dial(ctx, other.Endpoints()[0]) }
	if err := archiver.Run(t.Context(), r.Options); !strings.Contains(fmt.Sprint(err), "has the lock of this run") || len(r.bases()) > 0 {
		t.Errorf("%v and %d bases, want a refusal and no base", err, len(r.bases()))
	}
}
