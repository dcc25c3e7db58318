package rescue_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// Each client here leaves requests in the WAL that look like lost writes. Unlike the accidents of the stage, these keep
// the real files of a restored member. A comment names the exemption without which a case fails.
func TestClientsOfARestoredMemberCauseNoFalseAlarm(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before, after func(context.Context, *clientv3.Client)
	}{
		// the last record with a value in anchorOf
		"a script repeats a value from before the restore": {
			before: func(ctx context.Context, c *clientv3.Client) {
				for range 5 {
					must(c.Put(ctx, "/a", "1"))(t)
				}
				must(c.Put(ctx, "/b", "1"))(t)
			},
			after: func(ctx context.Context, c *clientv3.Client) {
				must(c.Put(ctx, "/a", "1"))(t)
				for range 8 {
					must(c.Grant(ctx, 3600))(t)
				}
			},
		},
		// the first snap file in checkRestoredKeys
		"the backup was empty": {
			before: func(context.Context, *clientv3.Client) {},
			after:  func(ctx context.Context, c *clientv3.Client) { must(c.Put(ctx, "/a", "1"))(t) },
		},
		// isUndone in checkReads
		"clients expect revisions that the restore has undone": {
			after: func(ctx context.Context, c *clientv3.Client) {
				for i := range 4 {
					key := fmt.Sprint("/undone/", i)
					must(c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", 500+i)).Then(clientv3.OpPut(key, "x")).Commit())(t)
				}
			},
		},
		"a candidate uses a lease that has ended, and revokes it again": {
			after: func(ctx context.Context, c *clientv3.Client) {
				lease := must(c.Grant(ctx, 3600))(t).ID
				must(c.Revoke(ctx, lease))(t)
				must(c.Put(ctx, "/leader", "the other one"))(t)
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
			if c.before != nil {
				c.before(ctx, client)
			} else {
				must(client.Put(ctx, "/old", "x"))(t)
			}
			backup := fileWith(t, must(io.ReadAll(must(client.Snapshot(ctx))(t)))(t))
			m.Kill()
			check(t, os.RemoveAll(m.DataDir))
			etcdutlRestore(t, backup, "--data-dir", m.DataDir, "--name", m.Name, "--initial-cluster", m.Name+"="+m.PeerURL, "--initial-advertise-peer-urls", m.PeerURL)
			m.Start()
			c.after(ctx, etcdtest.Client(t, m.Endpoint))
			m.Stop()

			source := rescue.Source{Path: m.DataDir}
			if j := must(rescue.Judge(ctx, source))(t); j != (rescue.Judgement{}) {
				t.Errorf("the judge says %+v", j)
			}
			r := must(rescue.Run(ctx, []rescue.Source{source}, rescue.Options{Scratch: t.TempDir()}))(t)
			check(t, r.Close())
			if r.Result != rescue.Complete || len(r.Damage) > 0 {
				t.Errorf("the result is %s, with the damage %q", r.Result, r.Damage)
			}
		})
	}
}

// The installed backup in wasRestored; adviceForBackup.
// No client compares a revision here, so nothing can confirm the backup, and nothing rejects it.
func TestTheRestoredBackupGivesItsKeysToAMemberThatHasLostThem(t *testing.T) {
	t.Parallel()
	ctx, m := t.Context(), etcdtest.StartServers(t, etcdtest.ServerOptions{}).Members[0]
	put := func(prefix string, count int) *clientv3.Client {
		client := etcdtest.Client(t, m.Endpoint)
		for i := range count {
			must(client.Put(ctx, fmt.Sprint(prefix, i), "x"))(t)
		}
		return client
	}
	content := must(io.ReadAll(must(put("/old/", 20).Snapshot(ctx))(t)))(t)
	backup := fileWith(t, content)
	m.Kill()
	check(t, os.RemoveAll(m.DataDir))
	etcdutlRestore(t, backup, "--data-dir", m.DataDir, "--name", m.Name, "--initial-cluster", m.Name+"="+m.PeerURL,
		"--initial-advertise-peer-urls", m.PeerURL, "--initial-cluster-token", "for other IDs")
	m.Start()
	put("/new/", 5)
	m.Stop()

	rescued := func(sources ...rescue.Source) rescue.Report {
		r := must(rescue.Run(ctx, sources, rescue.Options{Scratch: t.TempDir()}))(t)
		check(t, r.Close())
		return r.Report
	}
	db := filepath.Join(m.DataDir, "member", "snap", "db")
	check(t, os.Remove(db))
	if r := rescued(rescue.Source{Path: m.DataDir}, rescue.Source{Path: backup}); !strings.Contains(fmt.Sprint(r.Unused), "in the place of member/snap/db") {
		t.Errorf("the report does not say how to use the backup: %q", r.Unused)
	}
	check(t, os.WriteFile(db, content, 0o600))
	if r := rescued(rescue.Source{Path: m.DataDir}); r.Result != rescue.Partial || r.Keys != 25 {
		t.Errorf("%s with %d keys, want partial with 25", r.Result, r.Keys)
	}
}
