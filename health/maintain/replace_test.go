package maintain_test

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

// join starts a member with the settings of a start command, and with etcd's default timers. It stops at the end of the test.
func join(t *testing.T, name, peerURL, command string) {
	t.Helper()
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir = name, filepath.Join(t.TempDir(), name)
	cfg.ClusterState = embed.ClusterStateFlagExisting
	for line := range strings.SplitSeq(command, "\\\n") {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), "--initial-cluster "); ok {
			cfg.InitialCluster = strings.TrimSpace(rest)
		}
	}
	peer, _ := url.Parse(peerURL)
	client, _ := url.Parse("http://" + porttest.Reserve(t))
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = []url.URL{*peer}, []url.URL{*peer}
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = []url.URL{*client}, []url.URL{*client}
	cfg.UnsafeNoFsync, cfg.ZapLoggerBuilder = true, embed.NewZapLoggerBuilder(zap.NewNop())
	server, err := embed.StartEtcd(cfg)
	if err != nil {
		t.Errorf("start %s: %v", name, err)
		return
	}
	t.Cleanup(server.Close)
}

// voters returns the sorted names of the voters.
func voters(t *testing.T, client *clientv3.Client) string {
	t.Helper()
	list, err := client.MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, m := range list.Members {
		if !m.IsLearner {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ",")
}

// replaceCase replaces the member m1 of three.
type replaceCase struct {
	prepare func(*embedded.Cluster)
	newName string
	sameURL bool
	want    string // steps, without move-leader
	voters  string
}

func (tc replaceCase) check(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, etcdtest.Elections)
	oldID := fmt.Sprintf("%016x", servers.Members[0].ID())
	if tc.prepare != nil {
		tc.prepare(servers)
		healthtest.Leader(t, servers)
	}
	peer := servers.Members[0].PeerURL()
	if !tc.sameURL {
		peer = "http://" + porttest.Reserve(t)
	}
	out, err := maintain.Replace(healthtest.Patient(t), toolsFor(t, servers), servers.Endpoints(), maintain.ReplaceOptions{
		Old: "m1", Name: tc.newName, PeerURLs: []string{peer}, Deadline: time.Minute,
		Added: func(command string) { join(t, tc.newName, peer, command) },
	})
	got := strings.ReplaceAll(done(out), "move-leader m1, ", "")
	if err != nil || got != tc.want {
		t.Errorf("%v, steps %s; want %s", err, got, tc.want)
	}
	for _, step := range out.Steps {
		removed := step.Action == "remove" || step.Action == "move-leader"
		if isOld := step.MemberIDHex == oldID; isOld != removed || step.MemberIDHex == "" {
			t.Errorf("%s has the ID %q; the old member has %s", step.Action, step.MemberIDHex, oldID)
		}
	}
	client := healthtest.Connect(t, servers.Endpoints()[1:]...)
	if got := voters(t, client); got != tc.voters {
		t.Errorf("voters %s, want %s", got, tc.voters)
	}
	left, err := client.Get(t.Context(), "etcdkit/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		t.Fatal(err)
	}
	if left.Count != 0 {
		t.Errorf("%d keys of etcdkit left", left.Count)
	}
}

func TestReplace(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]replaceCase{
		"a dead member is removed first": {
			prepare: func(c *embedded.Cluster) { c.Members[0].Stop() },
			newName: "m4", want: "remove m1, add m4, promote m4", voters: "m2,m3,m4",
		},
		"a member that is alive stays until the new one has a vote": {
			newName: "m4", want: "add m4, promote m4, remove m1", voters: "m2,m3,m4",
		},
		"the new member has the same name and URL": {
			prepare: func(c *embedded.Cluster) { c.Members[0].Stop() },
			newName: "m1", sameURL: true, want: "remove m1, add m1, promote m1", voters: "m1,m2,m3",
		},
		"a note of a finished replacement contains the same name": {
			prepare: func(c *embedded.Cluster) {
				noteFinished(t, c)
				c.Members[0].Stop()
			},
			newName: "m1", sameURL: true, want: "remove m1, add m1, promote m1", voters: "m1,m2,m3",
		},
	} {
		t.Run(name, tc.check)
	}
}

// noteFinished writes the note of a replacement that was interrupted at its end: m1 has replaced a
// member of the same name.
func noteFinished(t *testing.T, c *embedded.Cluster) {
	t.Helper()
	text := fmt.Sprintf(`{"old":"m1","oldID":"0000000000000abc","oldName":"m1","name":"m1","peerURLs":[%q]}`, c.Members[0].PeerURL())
	healthtest.Put(t, healthtest.Connect(t, c.Endpoints()...), "etcdkit/replace/0000000000000abc", text)
}

// The note of a finished replacement matters only if the same replacement is requested again and
// the new member is alive.
func TestAFinishedReplacementDoesNotAffectAnother(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, etcdtest.Elections)
	noteFinished(t, servers)
	dryRun := func(old string) (string, error) {
		out, err := maintain.Replace(healthtest.Patient(t), toolsFor(t, servers), servers.Endpoints(), maintain.ReplaceOptions{
			Old: old, Name: "m1", PeerURLs: []string{servers.Members[0].PeerURL()}, DryRun: true,
		})
		var plan []string
		for _, a := range out.Plan {
			plan = append(plan, a.Action)
		}
		return strings.Join(plan, ","), err
	}
	if plan, err := dryRun("m1"); plan != "" || err != nil {
		t.Errorf("repeated, with the new member alive: %s, %v; want nothing to do", plan, err)
	}
	servers.Members[0].Stop()
	healthtest.Leader(t, servers)
	if plan, err := dryRun("m1"); plan != "remove,add,promote" || err != nil {
		t.Errorf("with the new member dead: %s, %v; want that it is replaced", plan, err)
	}
	if plan, err := dryRun("abc"); plan != "" || !errors.Is(err, verdict.ErrUnhealthy) {
		t.Errorf("the old member by its ID, with the new one dead: %s, %v; want ErrUnhealthy", plan, err)
	}
}

// The command is interrupted after each step, and then rerun.
func TestLongReplaceResumesAfterAnInterruption(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers := healthtest.Start(t, 3, etcdtest.Elections)
	servers.Members[0].Stop()
	healthtest.Leader(t, servers)
	peer := "http://" + porttest.Reserve(t)
	hangup := errors.New("hung up")
	started := false
	var all []string
	for runs := 0; ; runs++ {
		ctx, cancel := context.WithCancelCause(t.Context())
		tools := toolsFor(t, servers)
		tools.Done = func(maintain.Step) { cancel(hangup) }
		out, err := maintain.Replace(ctx, tools, servers.Endpoints(), maintain.ReplaceOptions{
			Old: "m1", Name: "m4", PeerURLs: []string{peer}, Deadline: time.Minute,
			Added: func(command string) {
				if !started {
					started = true
					join(t, "m4", peer, command)
				}
			},
		})
		cancel(nil)
		all = append(all, done(out))
		if err != nil {
			other := maintain.ReplaceOptions{Old: "m2", Name: "m4", PeerURLs: []string{peer}, DryRun: true}
			if _, err := maintain.Replace(t.Context(), toolsFor(t, servers), servers.Endpoints(), other); !errors.Is(err, maintain.ErrRefused) {
				t.Errorf("a new member that is already replacing another one: %v, want a refusal", err)
			}
		}
		if err == nil {
			break
		}
		if !errors.Is(err, hangup) || runs > 5 {
			t.Fatalf("run %d: %v; steps %+v", runs, err, out.Steps)
		}
	}
	if got, want := strings.Join(all, " | "), "remove m1 | add m4 | promote m4"; got != want {
		t.Errorf("steps %s, want %s", got, want)
	}
	if got := voters(t, healthtest.Connect(t, servers.Endpoints()[1:]...)); got != "m2,m3,m4" {
		t.Errorf("voters %s", got)
	}
	// The finished command can be rerun.
	out, err := maintain.Replace(t.Context(), toolsFor(t, servers), servers.Endpoints()[1:], maintain.ReplaceOptions{Old: "m1", Name: "m4", PeerURLs: []string{peer}})
	if err != nil {
		t.Fatal(err)
	}
	if len(out.Plan) != 1 || out.Plan[0].Action != "skip" || len(out.Steps) != 0 {
		t.Errorf("rerun after the end: plan %+v, steps %s; want nothing to do", out.Plan, done(out))
	}
}

func TestReplaceRefuses(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, etcdtest.Elections)
	opts := maintain.ReplaceOptions{Old: "m9", Name: "m4", PeerURLs: []string{"http://127.0.0.1:1"}}
	if _, err := maintain.Replace(healthtest.Patient(t), toolsFor(t, servers), servers.Endpoints(), opts); !errors.Is(err, cluster.ErrNoMember) {
		t.Errorf("an unknown member: %v, want ErrNoMember", err)
	}
	opts.Old, opts.PeerURLs = "m1", []string{servers.Members[1].PeerURL()}
	out, err := maintain.Replace(healthtest.Patient(t), toolsFor(t, servers), servers.Endpoints(), opts)
	if !errors.Is(err, maintain.ErrRefused) || !strings.Contains(err.Error(), "belongs to member m2") || len(out.Plan)+len(out.Steps) != 0 {
		t.Errorf("the peer URL of another member: %v, plan %v; want a refusal with the name of that member", err, out.Plan)
	}
	servers.Members[0].Stop()
	healthtest.Leader(t, servers)
	opts.Old, opts.PeerURLs = "m2", []string{servers.Members[1].PeerURL()}
	if out, err := maintain.Replace(healthtest.Patient(t), toolsFor(t, servers), servers.Endpoints(), opts); !errors.Is(err, maintain.ErrRefused) || len(out.Steps) != 0 {
		t.Errorf("a member that is alive, with another one of three dead: %v, steps %s; want a refusal", err, done(out))
	}
	servers.Members[1].Stop()
	opts.Old = "m1"
	tools := toolsFor(t, servers)
	tools.Doors = healthtest.WithoutQuorum(tools.Doors)
	healthtest.Poll(t, "a refusal without quorum", func() (bool, any) {
		out, err := maintain.Replace(healthtest.Patient(t), tools, servers.Endpoints(), opts)
		return errors.Is(err, maintain.ErrRefused) && len(out.Steps) == 0, err
	})
	// Without quorum, the list of alarms can be incomplete.
	if _, err := maintain.Recover(healthtest.Patient(t), tools, servers.Endpoints(), maintain.RecoverOptions{}); !errors.Is(err, maintain.ErrRefused) {
		t.Errorf("recover without quorum: %v, want a refusal", err)
	}
}

// Promote waits for a learner that does not start until the deadline (etcd-io/etcd#15107).
func TestPromoteGivesUpAtItsDeadline(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 1, nil)
	client := healthtest.Connect(t, servers.Endpoints()...)
	added, err := client.MemberAddAsLearner(t.Context(), []string{"http://" + porttest.Reserve(t)})
	if err != nil {
		t.Fatal(err)
	}
	told := 0
	err = maintain.Promote(healthtest.Patient(t), toolsFor(t, servers), servers.Endpoints(), added.Member.ID,
		maintain.PromoteOptions{Deadline: time.Second, Progress: func(maintain.Promotion) { told++ }})
	if err == nil || !strings.Contains(err.Error(), "not been started") || told == 0 {
		t.Errorf("%v, %d progress reports; want an error that the learner has not started", err, told)
	}
}

func TestPromoteWaitsThroughAnOutage(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 1, nil)
	client := healthtest.Connect(t, servers.Endpoints()...)
	added, err := client.MemberAddAsLearner(t.Context(), []string{"http://" + porttest.Reserve(t)})
	if err != nil {
		t.Fatal(err)
	}
	over := errors.New("waited through the outage")
	ctx, cancel := context.WithCancelCause(healthtest.Patient(t))
	down := false
	err = maintain.Promote(ctx, toolsFor(t, servers), servers.Endpoints(), added.Member.ID,
		maintain.PromoteOptions{Deadline: time.Minute, Progress: func(maintain.Promotion) {
			if down {
				cancel(over)
				return
			}
			down = true
			member := servers.Members[0]
			member.Stop()
			time.AfterFunc(2*time.Second, func() {
				if err := member.Start(t.Context()); err != nil {
					cancel(err)
				}
			})
		}})
	if !errors.Is(err, over) {
		t.Errorf("got %v, want that Promote continues after the outage", err)
	}
}
