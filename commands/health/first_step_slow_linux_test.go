package health_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/pty"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// opens starts a step that runs until it is ended, with the default timeout, and waits for a text on its screen.
func (p *patient) opens(step, text string) *pty.Terminal {
	p.t.Helper()
	term := pty.Start(p.t, 160, clitest.Program(p.t, "etcdkit", p.Members[0].Endpoint, strings.TrimPrefix(step, "etcdkit ")+" --command-timeout 5s"))
	clitest.Shows(p.t, term, text)
	return term
}

// opensTop runs the step for a slow member, which must show the two figures that its advice names.
func (p *patient) opensTop(step string) {
	p.t.Helper()
	term := p.opens(step, "FSYNC P99")
	term.Type("2")
	clitest.Shows(p.t, term, "ROUND TRIPS P99")
	term.Type("q")
}

// repeat sends a request again and again from several clients, until the end of the test.
func repeat(t *testing.T, clients int, pause time.Duration, request func(context.Context)) {
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	for range clients {
		all.Go(func() {
			for ctx := t.Context(); sleep.For(ctx, pause) == nil; {
				request(ctx)
			}
		})
	}
}

func TestLongTheFirstStepWorksForSlowReads(t *testing.T) {
	need.SecondTier(t)
	p := newCalmPatient(t)
	p.opensTop(p.firstStep("--max-latency 1ns", "linearizable reads take", "FSYNC P99, and ROUND TRIPS P99 in panel 2"))
}

func TestLongTheFirstStepWorksForLeaderChanges(t *testing.T) {
	need.SecondTier(t)
	p := newCalmPatient(t)
	repeat(t, 1, 700*time.Millisecond, func(context.Context) {
		_ = clitest.Program(t, "etcdkit", p.Members[0].Endpoint, "move-leader --to-any").Run()
	})
	p.opensTop(p.firstStep("--sample 1s", "the leader changed", "3 of 3"))
}

// Each transaction compares all keys many times, so the member commits far faster than it applies.
func TestLongTheFirstStepWorksForAnOverloadedMember(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	p := patientOf(t, etcdtest.ServerOptions{})
	etcdtest.Fill(t, p.client, "k", 50_000, 1)
	all := slices.Repeat([]clientv3.Cmp{clientv3.Compare(clientv3.Version("k"), ">", 0).WithPrefix()}, 3)
	impatient := func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
		defer cancel()
		_, _ = p.client.Txn(ctx).If(all...).Then(clientv3.OpPut("a", "")).Commit()
	}
	repeat(t, 1, 2*time.Second, func(ctx context.Context) {
		impatient(ctx)
		_, _ = p.client.Get(ctx, "a") // waits until it is applied, or a slow machine would be overloaded already
	})
	p.opensTop(p.firstStep("--sample 1s", "1 proposal failed within"))
	repeat(t, 20, 10*time.Millisecond, impatient)
	const check, inLog = "--command-timeout 1s --sample 1s", "apply request took too long"
	p.opensTop(commandsIn(p.finds(check, "UNHEALTHY", "etcd refuses writes at 5000", "read failed", "!check the network", inLog))[0])
	if !strings.Contains(p.Members[0].Log(), inLog) {
		t.Errorf("the log of etcd lacks %q", inLog)
	}
}

func TestLongTheFirstStepWorksForAMemberThatIsCutOff(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	p := patientOf(t, etcdtest.ServerOptions{Members: 3, Elections: true, PeerProxies: true})
	learner := p.Join(t)
	p.add(p.client.MemberAddAsLearner, learner.PeerURL)
	learner.Start()
	p.recovers("has no vote")
	learner.CutPeers()
	p.Members[2].CutPeers()
	const check = "--command-timeout 2s"
	p.finds(check, "UNHEALTHY", "the member has no leader but accepts clients", "check the network", "2 of 3")
	p.write(5000)
	steps := commandsIn(p.finds(check, "entries behind", "the learner is not alive", "2 of 3"))
	p.opensTop(steps[1])
	watch := p.opens(steps[0], "2 of 3")
	learner.MendPeers()
	p.Members[2].MendPeers()
	clitest.Shows(t, watch, "3 of 3")
	watch.Type("q")
	p.finds(check, "3 of 3", "!entries behind")
	p.write(1) // after a raft snapshot, etcd keeps its old applied index, and refuses writes, until the next entry
	p.recovers("3 of 3")
}

func TestLongTheFirstStepWorksForASlowDisk(t *testing.T) {
	need.SecondTier(t)
	onNode(t, reference.Etcd37, func(n *node) {
		const flags = "--name=a --data-dir=/disk/data --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379"
		n.write("/etc/systemd/system/etcd.service", "ExecStart=/bin/etcd "+flags)
		n.etcd(flags, "ETCD_UNSAFE_NO_FSYNC=false")
		n.await(0, "put key value")
		step := n.firstStep(0, impatient+" --sample 1ms --max-fsync 1ns --min-events 2", "DEGRADED", "WAL fsyncs take about")
		client := etcdtest.Client(t, "127.0.0.1:2379")
		repeat(t, 1, 20*time.Millisecond, func(ctx context.Context) { _, _ = client.Put(ctx, "key", "") })
		for flags, finding := range map[string]string{"--max-fsync 1ns --max-commit 1m": "WAL fsync p99", "--max-fsync 1m --max-commit 1ns": "backend commit p99"} {
			if busy := n.firstStep(0, impatient+" --sample 500ms --min-events 2 "+flags, finding); busy != step {
				t.Errorf("%s: %q, want %q", finding, busy, step)
			}
		}
		// The verdict depends on the disk of the test.
		if code, out := n.run(step + " --duration 1s --rounds 1"); !hasAll(out, []string{"/disk/data", "p99"}) || code == 5 {
			t.Errorf("%s: exit %d: %s", step, code, out)
		}
	})
}
