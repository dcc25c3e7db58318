package rescue_test

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/rescue"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
)

// Each client here leaves requests in the WAL that look like lost writes.
func TestClientsOfARestoredMemberCauseNoFalseAlarm(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before, after func(context.Context, *clientv3.Client)
	}{
		"a script repeats a value from before the restore": {
			before: func(ctx context.Context, c *clientv3.Client) {
				for range 5 {
					must(c.Put(ctx, "/a", "1"))
				}
				must(c.Put(ctx, "/b", "1"))
			},
			after: func(ctx context.Context, c *clientv3.Client) {
				must(c.Put(ctx, "/a", "1"))
				for range 8 {
					must(c.Grant(ctx, 3600))
				}
			},
		},
		"clients expect revisions that the restore has undone": {
			after: func(ctx context.Context, c *clientv3.Client) {
				for i := range 4 {
					key := fmt.Sprint("/undone/", i)
					must(c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", 500+i)).Then(clientv3.OpPut(key, "x")).Commit())
				}
			},
		},
		"a candidate uses a lease that has ended, and revokes it again": {
			after: func(ctx context.Context, c *clientv3.Client) {
				lease := must(c.Grant(ctx, 3600)).ID
				must(c.Revoke(ctx, lease))
				must(c.Put(ctx, "/leader", "the other one"))
				_, _ = c.Put(ctx, "/candidate", "x", clientv3.WithLease(lease)) // refused
				_, _ = c.Revoke(ctx, lease)                                     // likewise
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, servers := t.Context(), etcdtest.StartServers(t, etcdtest.ServerOptions{})
			m := servers.Members[0]
			client := etcdtest.Client(t, m.Endpoint)
			must(client.Put(ctx, "/old", "x"))
			if c.before != nil {
				c.before(ctx, client)
			}
			backup := fileWith(t, must(io.ReadAll(must(client.Snapshot(ctx)))))
			m.Kill()
			m.DataDir = filepath.Join(t.TempDir(), "restored")
			etcdutlRestore(t, backup, "--data-dir", m.DataDir, "--name", m.Name, "--initial-cluster", m.Name+"="+m.PeerURL, "--initial-advertise-peer-urls", m.PeerURL)
			m.Start()
			c.after(ctx, etcdtest.Client(t, m.Endpoint))
			m.Stop()

			source := rescue.Source{Path: m.DataDir}
			if j := must(rescue.Judge(ctx, source)); j != (rescue.Judgement{}) {
				t.Errorf("the judge says %+v", j)
			}
			r := must(rescue.Run(ctx, []rescue.Source{source}, rescue.Options{Scratch: t.TempDir()}))
			check(r.Close())
			if r.Result != rescue.Complete || len(r.Damage) > 0 {
				t.Errorf("the result is %s, with the damage %q", r.Result, r.Damage)
			}
		})
	}
}
