package maintain_test

import (
	"context"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

// followed remembers the last endpoints of a lock.
type followed struct {
	maintain.Lock
	at []string
}

func (f *followed) Follow(endpoints []string) {
	f.at = endpoints
	f.Lock.Follow(endpoints)
}

// The only given endpoint belongs to the member that is replaced. The lock and the last steps must
// use the other members, or the new one.
func TestLongReplaceThroughTheMemberThatLeaves(t *testing.T) {
	need.SecondTier(t)
	for name, tc := range map[string]struct {
		members int
		sameURL bool
		steps   string
	}{
		"removed first, because the new member takes its URL": {members: 3, sameURL: true, steps: "remove, add, promote"},
		"the only member": {members: 1, steps: "add, promote, move-leader, remove"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: tc.members, Elections: true})
			old := servers.Members[0]
			given := []string{old.Endpoint}
			peer := old.PeerURL
			if !tc.sameURL {
				peer = "http://" + porttest.Reserve(t)
			}
			tools := toolsFor(t, nil)
			lock := &followed{}
			tools.Lock = func(ctx context.Context, ttl time.Duration) (maintain.Lock, error) {
				var err error
				lock.Lock, err = maintain.AcquireLock(ctx, healthtest.Connect(t, given...), ttl)
				return lock, err
			}
			out, err := maintain.Replace(t.Context(), tools, given, maintain.ReplaceOptions{
				Old: "m1", Name: "m1", PeerURLs: []string{peer}, Deadline: time.Minute,
				Added: func(command string) {
					if tc.sameURL {
						old.Kill()
					}
					join(t, "m1", peer, command)
				},
			})
			var steps []string
			for _, s := range out.Steps {
				steps = append(steps, s.Action)
			}
			got := strings.TrimPrefix(strings.Join(steps, ", "), "move-leader, ") // if m1 led a cluster of three
			if err != nil || got != tc.steps {
				t.Fatalf("%v, steps %s; want %s", err, got, tc.steps)
			}
			left, err := healthtest.Connect(t, lock.at...).Get(t.Context(), "etcdkit/", clientv3.WithPrefix(), clientv3.WithCountOnly())
			if err != nil {
				t.Fatal(err)
			}
			if left.Count != 0 {
				t.Errorf("%d keys of etcdkit left", left.Count)
			}
		})
	}
}
