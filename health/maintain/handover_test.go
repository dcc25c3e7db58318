//go:build full

package maintain_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
)

// standStill blocks the member's defragmentation, and thereby the member, for this long: it starts
// a snapshot and does not read it.
func standStill(ctx context.Context, t *testing.T, endpoint string, d time.Duration) {
	t.Helper()
	ctx, cancel := context.WithCancel(ctx)
	snapshot, err := healthtest.Connect(t, endpoint).Snapshot(ctx)
	if err != nil {
		t.Error(err)
	}
	if _, err := io.ReadFull(snapshot, make([]byte, 1)); err != nil {
		t.Error(err)
	}
	time.AfterFunc(d, func() {
		cancel()
		_ = snapshot.Close()
	})
}

// While a defragmentation blocks a member, writes through the other members succeed
// (ahrtr/etcd-defrag#58). New writes fail at most for the time of an election, and only if they
// started while leadership moved: etcd then drops requests to the old leader. Clients of the old
// leader get an error at once, clients of other members after etcd's request timeout of 7 s. Only
// skipping the leader would avoid this.
func TestWritesThroughOtherMembersContinue(t *testing.T) {
	const (
		still    = 15 * time.Second // each member
		election = 5 * time.Second  // takes one or two seconds, longer on a busy machine
		margin   = time.Second      // around the move
	)
	for _, members := range []int{3, 5} {
		t.Run(fmt.Sprint(members, " members"), func(t *testing.T) {
			servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: members, Elections: true})
			large(t, servers.Endpoints(), 30)
			leads := leading(t, servers)
			follower := servers.Members[(slices.Index(servers.Members, leads)+1)%members]
			tools := serverTools(t, servers.Endpoints())
			tools.Scrape = nil // otherwise Defrag would wait for the snapshots that block the members
			turns, from := map[string]span{}, map[string]time.Time{}
			tools.Starting = func(action, member string) {
				from[action+member] = time.Now()
				if action == "defrag" {
					standStill(t.Context(), t, server(servers, member).Endpoint, still)
				}
			}
			tools.Done = func(s maintain.Step) { turns[s.Action+s.Member] = span{from[s.Action+s.Member], time.Now()} }

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var wg sync.WaitGroup
			streams := map[string]*stream{"all": begin(ctx, t, &wg, "all", servers.Endpoints()...)}
			for _, m := range servers.Members {
				streams[m.Name] = begin(ctx, t, &wg, m.Name, m.Endpoint)
			}
			out, err := maintain.Defrag(t.Context(), tools, servers.Endpoints(), maintain.DefragOptions{Members: []string{follower.Name, leads.Name}})
			if want := "defrag " + follower.Name + ", move-leader " + leads.Name + ", defrag " + leads.Name; err != nil || done(out) != want {
				t.Fatalf("%v, steps %s; want %s", err, done(out), want)
			}
			cancel()
			wg.Wait()
			move := turns["move-leader"+leads.Name]
			around := span{move.from.Add(-margin), move.to.Add(margin)}
			for _, m := range servers.Members {
				turn := turns["defrag"+m.Name]
				turn.to = turn.to.Add(election) // the member refuses writes until it has caught up
				attempts := streams[m.Name].outside(turn)
				failing, waiting := worst(attempts)
				t.Logf("%s: of %d writes out of its turn (%s) %d failed; new ones failed for %s, one waited %s", m.Name, len(attempts), turn.to.Sub(turn.from), len(failures(attempts)), failing, waiting)
				if failing > election || waiting > election {
					t.Errorf("%s: writes failed for %s, one waited %s; want at most %s, while members were blocked for %s", m.Name, failing, waiting, election, still)
				}
				for _, a := range failures(attempts) {
					if a.from.Before(around.from) || a.from.After(around.to) {
						t.Errorf("%s: a write failed that started %s after leadership started to move: %v", m.Name, a.from.Sub(move.from), a.err)
					}
				}
			}
			failed := failures(streams["all"].attempts)
			t.Logf("a client that balances over all members: %d of %d failed", len(failed), len(streams["all"].attempts))
		})
	}
}
