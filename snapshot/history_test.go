package snapshot_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// object returns a value like that of a Kubernetes object, with a permanent UUID.
func object(install string, i, change int) string {
	return fmt.Sprintf(`{"metadata":{"name":"o%d","uid":"%08x-1234-4abc-8def-%012x"},"data":%d}`, i, i, len(install), change)
}

// chronicle saves a cluster ID to two repositories. One of them is encrypted.
type chronicle struct {
	t     *testing.T
	src   snapshot.Source
	repos map[string]*store.Folder
	last  map[string]string // lineage
}

// save takes a backup into each repository and checks whether it continues the lineage.
func (c *chronicle) save(when string, goesOn bool) {
	c.t.Helper()
	for name, repo := range c.repos {
		opts := snapshot.SaveOptions{}
		if name == "encrypted" {
			opts.Recipients = recipients(c.t)
		}
		saved, err := snapshot.Save(c.t.Context(), c.src, repo, opts)
		if err != nil {
			c.t.Fatalf("%s, %s: %v", when, name, err)
		}
		m := saved.Manifest
		if (m.Lineage == c.last[name]) != goesOn || goesOn != (len(saved.Warnings) == 0) || m.Unproven != "" {
			c.t.Errorf("%s, %s: lineage %s after %s, unproven %q, %q; want that it goes on: %t",
				when, name, m.Lineage, c.last[name], m.Unproven, saved.Warnings, goesOn)
		}
		c.last[name] = m.Lineage
	}
}

// restoreInPlace replaces the data of the only member by a snapshot. The cluster keeps its ID.
func restoreInPlace(t *testing.T, servers *etcdtest.Servers, image []byte) {
	t.Helper()
	member, opts := servers.Members[0], snapshottest.MemberOf(servers, 0)
	opts.Token, opts.DataDir = filepath.Dir(member.DataDir), member.DataDir
	member.Stop()
	if err := os.RemoveAll(member.DataDir); err != nil {
		t.Fatal(err)
	}
	if _, err := restore.Run(t.Context(), snapshottest.Source(image), opts); err != nil {
		t.Fatal(err)
	}
	member.Start()
}

// All backups of one history have the same lineage, whatever happens to the cluster.
// Backups of other histories have another.
func TestALineageIsOneHistory(t *testing.T) {
	t.Parallel()
	checkLineages(t, reference.Etcd37)
}

func TestLongALineageIsOneHistoryInOlderVersions(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	checkLineages(t, reference.OlderServers()...)
}

func checkLineages(t *testing.T, programs ...reference.Program) {
	for _, program := range programs {
		t.Run(string(program), func(t *testing.T) {
			t.Parallel()
			servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: program})
			member := servers.Members[0]
			client := etcdtest.Client(t, servers.Endpoints()...)
			install := "first"
			change := func(from, to, round int) {
				for i := from; i < to; i++ {
					if _, err := client.Put(t.Context(), fmt.Sprintf("/registry/things/%03d", i), object(install, i, round)); err != nil {
						t.Fatal(err)
					}
				}
			}
			c := &chronicle{
				t: t, src: source(servers.Endpoints()...), last: map[string]string{},
				repos: map[string]*store.Folder{"plain": store.NewFolder(t.TempDir()), "encrypted": store.NewFolder(t.TempDir())},
			}
			for _, repo := range c.repos { // the first save of an empty cluster begins a lineage, without a word
				saved, err := snapshot.Save(t.Context(), c.src, repo, snapshot.SaveOptions{})
				if err != nil || len(saved.Warnings) > 0 {
					t.Fatal(saved, err)
				}
				c.last[map[bool]string{true: "plain", false: "encrypted"}[repo == c.repos["plain"]]] = saved.Manifest.Lineage
			}
			c.save("still empty", true)
			change(0, 120, 0)
			c.save("filled", true)
			c.save("idle", true)
			change(3, 120, 1) // all but a few
			compact(t, client)
			c.save("changed and compacted", true)
			change(3, 120, 2)
			compact(t, client)
			member.Kill()
			member.Start()
			c.save("changed, compacted and killed", true)

			restoreInPlace(t, servers, snapshottest.Take(t, client))
			change(0, 120, 3)
			c.save("restored", false)
			change(0, 60, 4)
			c.save("restored and changed", true)

			member.Stop()
			if err := os.RemoveAll(member.DataDir); err != nil {
				t.Fatal(err)
			}
			member.Start()
			install = "the second"
			for round := range 12 { // beyond the revision of the one before
				change(0, 120, round)
			}
			compact(t, client)
			c.save("reinstalled", false)
			change(0, 60, 4)
			c.save("reinstalled and changed", true)
		})
	}
}

// A copy that was restored with the same cluster ID has the keys of its original. Both
// continue to run, and save to the same place.
func TestLongARestoredCopyAndItsOriginalKeepTheirBackups(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	const peer, token = "http://127.0.0.1:1", "copies"
	flags := []string{"--initial-advertise-peer-urls=" + peer, "--initial-cluster=m1=" + peer, "--initial-cluster-token=" + token}
	original := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: flags})
	change := func(s *etcdtest.Servers, round int) {
		client := etcdtest.Client(t, s.Endpoints()...)
		for i := range 80 {
			if _, err := client.Put(t.Context(), fmt.Sprintf("/registry/things/%03d", i), object("one", i, round)); err != nil {
				t.Fatal(err)
			}
		}
		compact(t, client)
	}
	change(original, 0)
	for name, codec := range map[string]codec.Codec{"plain": {}, "encrypted": {Recipients: recipients(t)}} {
		repo, opts, last := store.NewFolder(t.TempDir()), snapshot.SaveOptions{Codec: codec}, retention.Policy{Last: 1}
		saveAndPrune(t.Context(), t, source(original.Endpoints()...), repo, opts, last)
		twin := etcdtest.NewServers(t, etcdtest.ServerOptions{Flags: flags})
		restored := snapshottest.MemberOf(twin, 0)
		restored.PeerURLs, restored.InitialCluster, restored.Token = []string{peer}, "m1="+peer, token
		snapshottest.Restore(t, snapshottest.Take(t, etcdtest.Client(t, original.Endpoints()...)), restored)
		twin.Start()
		newest := map[*etcdtest.Servers]*repository.Manifest{}
		for round := range 3 {
			for _, cluster := range []*etcdtest.Servers{twin, original} {
				change(cluster, round+1)
				saved := saveAndPrune(t.Context(), t, source(cluster.Endpoints()...), repo, opts, last).Manifest
				if before := newest[cluster]; before != nil && before.Lineage != saved.Lineage {
					t.Errorf("%s, round %d: lineage %s after %s", name, round, saved.Lineage, before.Lineage)
				}
				newest[cluster] = saved
				all, err := repository.List(t.Context(), repo, "")
				if err != nil {
					t.Fatal(err)
				}
				for _, m := range newest {
					if _, err := repository.Find(all, m.Name, false); err != nil {
						t.Errorf("%s, round %d: a save deleted the newest backup of the other cluster", name, round)
					}
				}
			}
		}
		if newest[twin].ClusterID != newest[original].ClusterID || newest[twin].Lineage == newest[original].Lineage {
			t.Errorf("%s: %+v and %+v; want two lineages under one id", name, newest[twin], newest[original])
		}
	}
}

func compact(t *testing.T, c *clientv3.Client) {
	t.Helper()
	resp, err := c.Get(t.Context(), "x")
	if err == nil {
		_, err = c.Compact(t.Context(), resp.Header.Revision, clientv3.WithCompactPhysical())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// If a manifest is unreadable when a backup is taken, it begins a lineage. It still has the history of the others.
func TestABackupWithoutProofPrunesItsPredecessors(t *testing.T) {
	t.Parallel()
	repo, src := saves(t, 2)
	broken := &bentStore{Folder: repo, broken: ".json", err: errors.New("input/output error")}
	alone, err := snapshot.Save(t.Context(), src, broken, snapshot.SaveOptions{})
	if err != nil || alone.Manifest.Unproven == "" || len(alone.Warnings) > 0 {
		t.Fatalf("%+v, %v; want it unproven, without a warning", alone, err)
	}
	pruned, err := retention.Prune(t.Context(), repo, retention.PruneOptions{Last: 1, Saved: alone.Manifest, Now: time.Now})
	if manifests, _ := kept(t, repo); err != nil || manifests != 1 {
		t.Errorf("%d are left, %+v, %v; want one", manifests, pruned, err)
	}
}

// If a lifecycle rule has deleted the data of all backups, their manifests still
// identify the cluster.
func TestALineageOutlivesItsData(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		changes  int
		unproven bool
	}{"keys that have changed prove it": {2, false}, "keys written once prove nothing": {1, true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, src := twin(t)
			for range tc.changes {
				putAll(t, c, 10, numbered, "a")
			}
			repo := store.NewFolder(t.TempDir())
			before, err := snapshot.Save(t.Context(), src, repo, snapshot.SaveOptions{})
			if err == nil {
				err = repo.Delete(t.Context(), before.Manifest.ClusterID+"/"+before.Manifest.Data)
			}
			if err != nil {
				t.Fatal(err)
			}
			after, err := snapshot.Save(t.Context(), src, repo, snapshot.SaveOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if same := after.Manifest.Lineage == before.Manifest.Lineage; same == tc.unproven ||
				(after.Manifest.Unproven == before.Manifest.Name) != tc.unproven || len(after.Warnings) > 0 {
				t.Errorf("the same lineage: %t, unproven %q, warnings %q; want it unproven: %t", same, after.Manifest.Unproven, after.Warnings, tc.unproven)
			}
		})
	}
}

// A backup with a time in the future is not the latest: for every command, a backup that
// was taken after it is newer.
func TestABackupFromTheFutureIsNotTheLatest(t *testing.T) {
	t.Parallel()
	old, fromOld := twin(t)
	putAll(t, old, 20, numbered, "old")
	current, fromCurrent := twin(t)
	putAll(t, current, 30, numbered, "new")
	repo := store.NewFolder(t.TempDir())
	for ahead := range 3 {
		wrong := func() time.Time { return time.Now().Add(time.Hour + time.Duration(ahead)*time.Minute) }
		if _, err := snapshot.Save(t.Context(), fromOld, repo, snapshot.SaveOptions{Now: wrong}); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		saved, err := snapshot.Save(t.Context(), fromCurrent, repo, snapshot.SaveOptions{})
		if err != nil {
			t.Fatal(err)
		}
		want := saved.Manifest
		latest, _, err := repository.Choose(t.Context(), repo, repository.Choice{Name: "latest"})
		if err != nil || latest.Name != want.Name {
			t.Errorf("latest: %v, %v; want %s", latest, err, want.Name)
		}
		all, err := repository.List(t.Context(), repo, "")
		if err != nil || all[len(all)-1].Name != want.Name || repository.Lineages(all)[0] != want.Lineage {
			t.Errorf("list: %v; want %s last", err, want.Name)
		}
		age, err := repository.Age(t.Context(), repo, "", time.Hour, 0, time.Now())
		if !errors.Is(err, repository.ErrLoss) || age.Newest != want.Name { // the cluster lacks the keys of the old one
			t.Errorf("age: %+v, %v; want %s", age, err, want.Name)
		}
		again, err := snapshot.Save(t.Context(), fromCurrent, repo, snapshot.SaveOptions{SkipUnchanged: true})
		if err != nil || !again.Unchanged || again.Manifest.Name != want.Name {
			t.Errorf("unchanged: %+v, %v", again, err)
		}
		pruned, err := retention.Prune(t.Context(), repo, retention.PruneOptions{Last: 1, Now: time.Now, DryRun: true})
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range pruned.Decisions {
			if d.Backup.Lineage != want.Lineage && !d.Keep {
				t.Errorf("prune selected the old lineage instead of the newest: %s, %q", d.Backup.Name, d.Reasons)
			}
		}
	}
}
