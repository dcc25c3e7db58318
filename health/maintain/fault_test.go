//go:build full

package maintain_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
)

// server returns the server with this name.
func server(servers *etcdtest.Servers, name string) *etcdtest.Server {
	return servers.Members[slices.IndexFunc(servers.Members, func(m *etcdtest.Server) bool { return m.Name == name })]
}

// writes waits until the cluster accepts a write.
func writes(t *testing.T, endpoints ...string) {
	t.Helper()
	client := healthtest.Connect(t, endpoints...)
	healthtest.Poll(t, "a write", func() (bool, any) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := client.Put(ctx, "after", "the fault")
		return err == nil, err
	})
}

// others returns the endpoints of all members except the named ones.
func others(servers *etcdtest.Servers, names ...string) (endpoints []string) {
	for _, m := range servers.Members {
		if !slices.Contains(names, m.Name) {
			endpoints = append(endpoints, m.Endpoint)
		}
	}
	return endpoints
}

// large writes enough data that a defragmentation takes some time.
func large(t *testing.T, endpoints []string, megabytes int) {
	t.Helper()
	client := healthtest.Connect(t, endpoints...)
	value := strings.Repeat("x", 1<<20)
	for i := range megabytes {
		healthtest.Put(t, client, "large/"+string(rune('a'+i%26))+string(rune('a'+i/26%26))+string(rune('a'+i/676)), value)
	}
}

func TestAMemberKilledDuringItsDefragmentation(t *testing.T) {
	for _, members := range []int{3, 5} {
		servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: members})
		large(t, servers.Endpoints(), 100)
		tools := serverTools(t, servers.Endpoints())
		victim := ""
		var once sync.Once
		tools.Starting = func(action, member string) {
			if action == "defrag" {
				once.Do(func() {
					victim = member
					time.AfterFunc(20*time.Millisecond, func() { server(servers, member).Kill() })
				})
			}
		}
		out, err := maintain.Defrag(t.Context(), tools, servers.Endpoints(), maintain.DefragOptions{All: true, GateTimeout: 5 * time.Second, StallTimeout: 5 * time.Second})
		if err == nil || len(out.Leftover) < members-1 {
			t.Errorf("%d members: %v, steps %s, left %v; want that the run stops", members, err, done(out), out.Leftover)
		}
		writes(t, others(servers, victim)...)
	}
}

func TestTheLeaderKilledWhileLeadershipMoves(t *testing.T) {
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	tools := serverTools(t, servers.Endpoints())
	victim := ""
	tools.Starting = func(action, member string) {
		if action == "move-leader" {
			victim = member
			server(servers, member).Kill()
		}
	}
	out, err := maintain.Defrag(t.Context(), tools, servers.Endpoints(), maintain.DefragOptions{All: true, GateTimeout: 5 * time.Second, StallTimeout: 5 * time.Second})
	if err == nil || victim == "" {
		t.Errorf("%v, steps %s; want an error", err, done(out))
	}
	writes(t, others(servers, victim)...)
}

// The member accepts connections but does not answer, as behind a partition.
func TestAMemberThatHangs(t *testing.T) {
	for name, when := range map[string]string{"before its turn": "gate", "during its turn": "defrag"} {
		t.Run(name, func(t *testing.T) {
			servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
			large(t, servers.Endpoints(), 50)
			tools := serverTools(t, servers.Endpoints())
			victim := ""
			hang := func(name string) {
				if victim == "" {
					victim = name
					server(servers, name).Pause()
				}
			}
			tools.Starting = func(action, member string) {
				if when == "defrag" && action == "defrag" {
					hang(member)
				}
			}
			tools.Done = func(s maintain.Step) {
				if when == "gate" && s.Action == "defrag" {
					for _, m := range servers.Members {
						if m.Name != s.Member {
							hang(m.Name)
						}
					}
				}
			}
			began := time.Now()
			out, err := maintain.Defrag(t.Context(), tools, servers.Endpoints(), maintain.DefragOptions{All: true, GateTimeout: 10 * time.Second, StallTimeout: 10 * time.Second})
			if err == nil || victim == "" {
				t.Errorf("%v, steps %s; want an error", err, done(out))
			}
			if took := time.Since(began); took > 2*time.Minute {
				t.Errorf("the run stopped only after %s", took)
			}
			writes(t, others(servers, victim)...)
			server(servers, victim).Resume()
			healthtest.Poll(t, "a second run that succeeds", func() (bool, any) {
				out, err := maintain.Defrag(t.Context(), tools, servers.Endpoints(), maintain.DefragOptions{All: true})
				return err == nil, out
			})
		})
	}
}

// A killed client cannot release its lock. The lock expires by itself.
func TestTheLockOfAKilledClientExpires(t *testing.T) {
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3})
	tools := serverTools(t, servers.Endpoints())
	client, err := healthtest.Open(t.Context(), servers.Endpoints()...)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := maintain.AcquireLock(t.Context(), client, 5*time.Second); err != nil {
		t.Fatal(err)
	}
	if err := client.Close(); err != nil { // like the kernel does for a killed process
		t.Fatal(err)
	}
	if _, err := maintain.Defrag(t.Context(), tools, servers.Endpoints(), maintain.DefragOptions{All: true}); !errors.Is(err, maintain.ErrLocked) {
		t.Errorf("at once: %v, want ErrLocked", err)
	}
	healthtest.Poll(t, "the expiry of the lock", func() (bool, any) {
		out, err := maintain.Defrag(t.Context(), tools, servers.Endpoints(), maintain.DefragOptions{All: true})
		return err == nil, out
	})
}

// A lock that is lost stops the run before the next member.
func TestALostLockStopsTheRun(t *testing.T) {
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3})
	tools := serverTools(t, servers.Endpoints())
	client := healthtest.Connect(t, servers.Endpoints()...)
	tools.Done = func(maintain.Step) {
		leases, err := client.Leases(t.Context())
		if err != nil {
			t.Error(err)
			return
		}
		for _, lease := range leases.Leases {
			if _, err := client.Revoke(t.Context(), lease.ID); err != nil {
				t.Error(err)
			}
		}
	}
	out, err := maintain.Defrag(t.Context(), tools, servers.Endpoints(), maintain.DefragOptions{All: true, Pause: 15 * time.Second})
	if !errors.Is(err, maintain.ErrLocked) || len(out.Steps) != 1 {
		t.Errorf("%v, steps %s; want ErrLocked after one step", err, done(out))
	}
}
