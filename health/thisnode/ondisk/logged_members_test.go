package ondisk

import (
	"context"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func TestLongTheDataShowsAMemberThatWasRemoved(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for _, program := range append(reference.OlderServers(), reference.Etcd37) {
		t.Run(string(program)+" in the WAL", func(t *testing.T) {
			t.Parallel()
			first, removed := afterARemoval(t, etcdtest.ServerOptions{Grows: true, Program: program})
			if snapshots, _ := datadir.At(first.DataDir).RaftSnapshots(); len(snapshots) > 0 {
				t.Fatalf("a young cluster has raft snapshots: %v", snapshots)
			}
			wantInPast(t, distro.Node{DataDir: first.DataDir, PeerURLs: []string{first.PeerURL}}, removed)
		})
		t.Run(string(program)+" in a raft snapshot", func(t *testing.T) {
			t.Parallel()
			first, removed := afterARemoval(t, etcdtest.ServerOptions{Grows: true, Program: program, Flags: []string{"--snapshot-count", "20"}})
			noWAL := filepath.Join(t.TempDir(), "wal")
			wantInPast(t, distro.Node{DataDir: first.DataDir, WALDir: noWAL, PeerURLs: []string{first.PeerURL}}, removed)
		})
	}
}

// afterARemoval returns the stopped first member of a cluster, and a member that has joined it and was removed again.
func afterARemoval(t *testing.T, opts etcdtest.ServerOptions) (first, removed *etcdtest.Server) {
	servers := etcdtest.StartServers(t, opts)
	client := etcdtest.Client(t, servers.Endpoints()...)
	first = servers.Members[0]
	removed = servers.Join(t)
	added, err := client.MemberAddAsLearner(t.Context(), []string{removed.PeerURL})
	if err != nil {
		t.Fatal(err)
	}
	removed.Launch()
	etcdtest.Until(t, "the learner has published its name", func(ctx context.Context) bool {
		list, err := client.MemberList(ctx)
		return err == nil && list.Members[0].Name != "" && list.Members[1].Name != ""
	})
	write := func() {
		for range 30 {
			if _, err := client.Put(t.Context(), "key", "value"); err != nil {
				t.Fatal(err)
			}
		}
	}
	write()
	if _, err := client.MemberRemove(t.Context(), added.Member.ID); err != nil {
		t.Fatal(err)
	}
	write()
	first.Stop()
	return first, removed
}

func wantInPast(t *testing.T, n distro.Node, removed *etcdtest.Server) {
	t.Helper()
	past := Files{Root: machinetest.New(t), Node: n}.Past(t.Context())
	if !(peerports.Peer{PeerURLs: []string{removed.PeerURL}}).IsAmong(past.Peers) || !slices.Contains(past.Names, removed.Name) {
		t.Errorf("got %+v, want %s at %s", past, removed.Name, removed.PeerURL)
	}
	if present := (Files{Node: n}).loggedMembers(t.Context()); len(present) != 1 {
		t.Errorf("got the present members %+v, want only the first", present)
	}
}
