package snapshot_test

import (
	"context"
	"sync/atomic"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// lagging is a member that reports an old status until a quorum read makes it catch up, as a busy one does.
type lagging struct {
	snapshot.Client
	old      *clientv3.StatusResponse
	caughtUp atomic.Bool
}

func (l *lagging) Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error) {
	if !l.caughtUp.Load() {
		return l.old, nil
	}
	return l.Client.Status(ctx, endpoint)
}

func (l *lagging) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	l.caughtUp.Store(true)
	return l.Client.Get(ctx, key, opts...)
}

func TestAChangeThatTheMemberAppliesLateIsSaved(t *testing.T) {
	t.Parallel()
	endpoint := cluster(t, 1, 20).Endpoints()[0]
	client := etcdtest.Client(t, endpoint)
	repo := store.NewFolder(t.TempDir())
	opts := snapshot.SaveOptions{SkipUnchanged: true}
	etcdtest.Until(t, "a run that finds no change", func(ctx context.Context) bool {
		saved, err := snapshot.Save(ctx, source(endpoint), repo, opts)
		return err == nil && saved.Unchanged
	})
	old, err := client.Status(t.Context(), endpoint)
	fail(t, err)
	_, err = client.Grant(t.Context(), 600)
	fail(t, err)

	late := source(endpoint)
	late.Dial = func(ctx context.Context, endpoint string) (snapshot.Client, error) {
		member, err := dial(ctx, endpoint)
		return &lagging{Client: member, old: old}, err
	}
	saved, err := snapshot.Save(t.Context(), late, repo, opts)
	fail(t, err)
	if saved.Unchanged {
		t.Error("the lease was granted before the run, but is in no backup")
	}
}

// starved is a member whose first quorum reads time out.
type starved struct {
	snapshot.Client
	late atomic.Int32
}

func (s *starved) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if s.late.Add(1) <= 2 {
		return nil, context.DeadlineExceeded
	}
	return s.Client.Get(ctx, key, opts...)
}

func TestASlowMemberWithALeaderHasQuorum(t *testing.T) {
	t.Parallel()
	slow := source(cluster(t, 1, 20).Endpoints()[0])
	slow.Dial = func(ctx context.Context, endpoint string) (snapshot.Client, error) {
		member, err := dial(ctx, endpoint)
		return &starved{Client: member}, err
	}
	saved, err := snapshot.Save(t.Context(), slow, store.NewFolder(t.TempDir()), snapshot.SaveOptions{})
	fail(t, err)
	if !saved.Manifest.Quorum {
		t.Errorf("the backup counts as one without quorum: %q", saved.Warnings)
	}
}
