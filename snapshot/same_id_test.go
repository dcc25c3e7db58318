package snapshot_test

import (
	"bytes"
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/codec"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// twin starts a member with the same cluster ID as every other twin, because the ID depends
// on the advertised peer URLs and the token.
func twin(t *testing.T) (*clientv3.Client, snapshot.Source) {
	t.Helper()
	c := etcdtest.Start(t, embedded.Options{Configure: func(_ int, cfg *embed.Config) {
		peer := url.URL{Scheme: "http", Host: "127.0.0.1:1"}
		cfg.AdvertisePeerUrls = []url.URL{peer}
		cfg.InitialCluster = cfg.Name + "=" + peer.String()
		cfg.InitialClusterToken = "twins"
	}})
	return etcdtest.Client(t, c.Endpoints()...), source(c.Endpoints()...)
}

func putAll(t *testing.T, c *clientv3.Client, n int, key func(i int) string, value string) {
	t.Helper()
	for i := range n {
		if _, err := c.Put(t.Context(), key(i), fmt.Sprintf("%s %d", value, i)); err != nil {
			t.Fatal(err)
		}
	}
}

// recipients returns a recipient whose identity is lost, so that no later save can read the
// backups.
func recipients(t *testing.T) []age.Recipient {
	t.Helper()
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return []age.Recipient{identity.Recipient()}
}

func numbered(i int) string { return fmt.Sprintf("/key/%d", i) }
func oneKey(int) string     { return "/key" }

// saveAndPrune does what snapshot save --keep-... does.
func saveAndPrune(ctx context.Context, t *testing.T, src snapshot.Source, repo store.Store, opts snapshot.SaveOptions, policy retention.Policy) *snapshot.Saved {
	t.Helper()
	saved, err := snapshot.Save(ctx, src, repo, opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s: lineage %s, joined %v, unproven %q, %q", saved.Manifest.Name, saved.Manifest.Lineage, saved.Manifest.Joined, saved.Manifest.Unproven, saved.Warnings)
	_, err = retention.Prune(ctx, repo, retention.PruneOptions{
		Policy: policy, Cluster: saved.Manifest.ClusterID, Saved: saved.Manifest, Own: []string{saved.Manifest.Name}, Now: time.Now,
	})
	if err != nil {
		t.Fatal(err)
	}
	return saved
}

// Two clusters with the same ID save to the same prefix. No run of one deletes the newest
// backup of the other, whatever the rules are, if their content or their fingerprints differ.
func TestTwoClustersWithOneIDKeepTheirBackups(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		key     func(int) string
		compact bool
		codec   codec.Codec
	}{
		"the same keys":            {numbered, false, codec.Codec{}},
		"one key, changed often":   {oneKey, false, codec.Codec{Compression: "zstd"}},
		"the same keys, compacted": {numbered, true, codec.Codec{}},
		"other keys, encrypted":    {nil, true, codec.Codec{Recipients: recipients(t)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, fromA := twin(t)
			b, fromB := twin(t)
			keyOfA, keyOfB := tc.key, tc.key
			if tc.key == nil {
				keyOfA, keyOfB = numbered, oneKey
			}
			putAll(t, a, 5, keyOfA, "a")
			putAll(t, b, 12, keyOfB, "b")
			for rule, policy := range map[string]retention.Policy{
				"last": {Last: 1}, "hourly": {Hourly: 1}, "daily": {Daily: 1}, "weekly": {Weekly: 1}, "monthly": {Monthly: 1}, "yearly": {Yearly: 1},
				"within": {Within: time.Nanosecond}, "size": {MaxSize: 1}, "by member": {Last: 1, ByMember: true},
			} {
				repo, opts := store.NewFolder(t.TempDir()), snapshot.SaveOptions{Codec: tc.codec}
				newest := map[string]string{}
				for range 2 {
					for cluster, src := range map[string]snapshot.Source{"a": fromA, "b": fromB} {
						newest[cluster] = saveAndPrune(t.Context(), t, src, repo, opts, policy).Manifest.Name
						all, err := repository.List(t.Context(), repo, "")
						if err != nil {
							t.Fatal(err)
						}
						for of, name := range newest {
							if _, err := repository.Find(all, name, false); err != nil {
								t.Errorf("%s: the newest backup of %s is gone after a save of %s", rule, of, cluster)
							}
						}
					}
				}
				if len(newest) != 2 {
					t.Fatal("only one cluster saved")
				}
				putAll(t, a, 1, keyOfA, "a again")
				putAll(t, b, 1, keyOfB, "b again")
				if tc.compact {
					for _, c := range []*clientv3.Client{a, b} {
						resp, err := c.Get(t.Context(), "x")
						if err == nil {
							_, err = c.Compact(t.Context(), resp.Header.Revision, clientv3.WithCompactPhysical())
						}
						if err != nil {
							t.Fatal(err)
						}
					}
				}
			}
		})
	}
}

// A save that began before another one does not replace the newer snapshot of that one.
func TestASlowSaveReplacesNoNewerFile(t *testing.T) {
	t.Parallel()
	c, src := twin(t)
	putAll(t, c, 5, numbered, "a")
	name := filepath.Join(t.TempDir(), "backup.db")
	var once sync.Once
	fast := func(int64, int64) { // while the slow one streams
		once.Do(func() {
			putAll(t, c, 10, numbered, "b")
			if _, err := snapshot.SaveFile(t.Context(), src, name, snapshot.SaveOptions{}); err != nil {
				t.Error(err)
			}
		})
	}
	if saved, err := snapshot.SaveFile(t.Context(), src, name, snapshot.SaveOptions{Progress: fast}); err != nil || saved.Doubt == nil {
		t.Errorf("got %v, want the newer file kept", err)
	}
	if keys := keysIn(t, bytesOf(t, name)); keys != 10 {
		t.Errorf("got %d keys, want the newer snapshot", keys)
	}
}

// A cron job that saves to one file does not replace the backup of another cluster,
// whatever its ID and revision are.
func TestAFileOfAClusterWithTheSameIDIsNotReplaced(t *testing.T) {
	t.Parallel()
	a, fromA := twin(t)
	b, fromB := twin(t)
	putAll(t, a, 5, numbered, "a")
	putAll(t, b, 12, numbered, "b")
	name := filepath.Join(t.TempDir(), "backup.db")
	for _, tc := range []struct {
		src     snapshot.Source
		opts    snapshot.SaveOptions
		refused bool
	}{
		{src: fromA},
		{src: fromB, refused: true},
		{src: fromA, opts: snapshot.SaveOptions{Labels: map[string]string{"has": "manifest"}}},
		{src: fromB, refused: true},
		{src: fromA},
		{src: fromB, opts: snapshot.SaveOptions{Overwrite: true}},
		{src: fromB},
	} {
		before, _ := os.ReadFile(name)
		saved, err := snapshot.SaveFile(t.Context(), tc.src, name, tc.opts)
		after, _ := os.ReadFile(name)
		if err != nil || (saved.Doubt != nil) != tc.refused || (tc.refused && !bytes.Equal(before, after)) {
			t.Errorf("%v; want it refused: %t", err, tc.refused)
		}
		if tc.refused && len(saved.Notes) > 0 {
			t.Errorf("refused, and says %q", saved.Notes)
		}
	}
}
