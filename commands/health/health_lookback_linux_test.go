package health_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// loggedNode is the node of a cluster's first member, with a copy of that member's messages.
type loggedNode struct {
	t       *testing.T
	servers *etcdtest.Servers
	root    string
	program string
}

func newLoggedNode(t *testing.T, members int) *loggedNode {
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: members, Flags: []string{"--log-level=info"}})
	n := &loggedNode{t: t, servers: servers, root: t.TempDir(), program: clitest.Installed(t, t.TempDir())}
	own := servers.Members[0]
	n.write("etc/default/etcd", fmt.Sprintf("ETCD_NAME=%s\nETCD_DATA_DIR=%s\nETCD_LISTEN_CLIENT_URLS=%s\nETCD_INITIAL_ADVERTISE_PEER_URLS=%s\n",
		own.Name, own.DataDir, own.Endpoint, own.PeerURL)+"ETCD_LOG_OUTPUTS=/etcd.log\nETCD_UNSAFE_NO_FSYNC=true\n")
	return n
}

func (n *loggedNode) write(name, text string) {
	name = filepath.Join(n.root, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		n.t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		n.t.Fatal(err)
	}
}

// await repeats health until it has the exit code and the texts, and none of those that begin with "!".
func (n *loggedNode) await(code int, flags string, texts ...string) {
	n.t.Helper()
	var out []byte
	defer func() { n.t.Logf("health %s\n%s", flags, out) }()
	etcdtest.Until(n.t, strings.Join(texts, ", "), func(context.Context) bool {
		n.write("etcd.log", n.servers.Members[0].Log())
		args := strings.Fields("health --sample 1ms --max-latency 1m --max-fsync 1m --max-commit 1m " + flags)
		cmd := exec.CommandContext(clitest.Bounded(n.t), n.program, args...)
		cmd.Env = append(clitest.Environ(n.t, args), machine.Variable+"="+n.root, "ETCDKIT_DISCOVER=default")
		out, _ = cmd.CombinedOutput()
		return cmd.ProcessState.ExitCode() == code && hasAll(strings.Join(strings.Fields(string(out)), " "), texts)
	})
}

// leader waits until a member other than former leads, and returns its ID and its server.
func (n *loggedNode) leader(former uint64) (id uint64, server *etcdtest.Server) {
	clients := map[*etcdtest.Server]*clientv3.Client{}
	etcdtest.Until(n.t, "a new leader", func(ctx context.Context) bool {
		for _, m := range n.servers.Members {
			if !m.Running() {
				continue
			}
			if clients[m] == nil {
				clients[m] = etcdtest.Client(n.t, m.Endpoint)
			}
			status, err := clients[m].Status(ctx, m.Endpoint)
			leads := err == nil && status.Leader == status.Header.MemberId
			if leads && status.Leader != former {
				id = status.Leader
				server = m
				return true
			}
		}
		return false
	})
	return id, server
}

func TestHealthNotesACrashAndAnUnsafeSetting(t *testing.T) {
	t.Parallel()
	n := newLoggedNode(t, 1)
	own := n.servers.Members[0]
	n.await(0, "", " ok ", "SLOWEST", "ETCD_UNSAFE_NO_FSYNC: a power failure", "!restarted", "!history")
	own.Kill()
	own.Start()
	n.await(0, "", "info "+own.Name+": etcd has restarted once")
}

func TestANoteOnThePastYieldsToAPresentProblem(t *testing.T) {
	t.Parallel()
	n := newLoggedNode(t, 1)
	own := n.servers.Members[0]
	const note = "etcd has restarted once"
	n.await(0, "")
	own.Kill()
	own.Start()
	n.await(0, "", note, "!earlier trouble")
	const full = "--quota-warning 0.000001"
	n.await(0, full, "DEGRADED", "a power failure", "on earlier trouble, add -o wide", "!"+note)
	n.await(0, full+" -o wide", "DEGRADED", note, "!earlier trouble")
	n.await(0, full+" -o json", "degraded", note, "!earlier trouble")

	id, _ := n.leader(0)
	alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: id, Alarm: pb.AlarmType_NOSPACE}
	if _, err := pb.NewMaintenanceClient(etcdtest.Client(t, own.Endpoint).ActiveConnection()).Alarm(t.Context(), alarm); err != nil {
		t.Fatal(err)
	}
	n.await(3, "", "NOSPACE", "!a power failure", "!earlier trouble", "!"+note)
	n.await(3, "-o wide", "NOSPACE", note, "!earlier trouble")
	n.await(3, "-o json", "NOSPACE", note, "!earlier trouble")
}

func TestLongHealthWarnsOfCrashesButDoesNotWaitForThem(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	n := newLoggedNode(t, 1)
	own := n.servers.Members[0]
	for range 4 {
		n.await(0, "") // etcd handles signals only a moment after it has begun to serve
		own.Stop()
		own.Start()
	}
	n.await(0, "", "!restarted", "!history")
	for range 4 {
		own.Kill()
		own.Start()
	}
	n.await(3, "--strict", "DEGRADED", "restarted 4 times")
	n.await(0, "--strict --wait 1m", "HEALTHY", "!restarted")
	n.await(0, "--strict --upgrade-to 3.7", "READY", "!restarted")
}

func TestLongHealthCountsElectionsButNotTransfers(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	n := newLoggedNode(t, 3) // calm, because only the planned elections may count
	own := n.servers.Members[0]
	var all []uint64
	for _, m := range n.servers.Members {
		etcdtest.Until(t, "a status", func(ctx context.Context) bool {
			status, err := etcdtest.Client(t, m.Endpoint).Status(ctx, m.Endpoint)
			if err == nil {
				all = append(all, status.Header.MemberId)
			}
			return err == nil
		})
	}
	// moveTo makes a member the leader, by a transfer.
	moveTo := func(i int) {
		etcdtest.Until(t, "a transfer", func(ctx context.Context) bool {
			id, server := n.leader(0)
			if id != all[i] {
				_, _ = etcdtest.Client(t, server.Endpoint).MoveLeader(ctx, all[i]) // the next round sees the result
			}
			return id == all[i]
		})
	}
	for _, i := range []int{0, 1, 2, 0, 2, 1} {
		moveTo(i)
	}
	n.await(0, "", "the leader has changed", "slowlog", "!an election", "!history")

	for range 4 {
		id, server := n.leader(0)
		if server == own { // a member does not see the election that follows its own end
			moveTo(1)
			id, server = n.leader(0)
		}
		server.Kill()
		n.leader(id)
		server.Start()
	}
	n.await(3, "--strict", "DEGRADED", "an election has changed the leader", "slowlog --since 15m")
	n.await(0, "--strict --wait 1m", "HEALTHY", "!election")
}

// newNodeInCgroup returns a node whose etcd seems to run in the cgroup /etcd.
func newNodeInCgroup(t *testing.T) *loggedNode {
	t.Helper()
	n := newLoggedNode(t, 1)
	for name, text := range map[string]string{
		"proc/7/comm":      "etcd\n",
		"proc/7/status":    "Name:\tetcd\nUid:\t0\t0\t0\t0\n",
		"proc/7/cmdline":   "etcd\x00--data-dir=/var/lib/etcd\x00--initial-advertise-peer-urls=" + n.servers.Members[0].PeerURL + "\x00",
		"proc/7/cgroup":    "0::/etcd\n",
		"proc/7/ns/pid":    "",
		"proc/self/ns/pid": "",
	} {
		n.write(name, text)
	}
	for _, process := range []string{"7", "self"} {
		if err := os.Symlink("net:[1]", filepath.Join(n.root, "proc", process, "ns/net")); err != nil {
			t.Fatal(err)
		}
	}
	return n
}

func TestHealthWarnsOfTheMemoryLimitAlsoWhileItWaits(t *testing.T) {
	t.Parallel()
	n := newNodeInCgroup(t)
	n.await(0, "", "not checked", "cgroup are not visible")
	n.write("sys/fs/cgroup/etcd/memory.max", "104857600\n")
	n.write("sys/fs/cgroup/etcd/memory.stat", "anon 99614720\nfile 0\n")
	n.await(3, "--wait 1ms", "DEGRADED", "95 MiB of its memory limit of 100 MiB", "!not visible")
}

func TestALimitExplainsAnEtcdThatHangs(t *testing.T) {
	t.Parallel()
	n := newNodeInCgroup(t)
	for name, text := range map[string]string{"high": "1048576", "current": "2097152", "stat": "anon 2097152", "events.local": "high 9"} {
		n.write("sys/fs/cgroup/etcd/memory."+name, text+"\n")
	}
	n.servers.Members[0].Pause()
	n.await(4, "--command-timeout 1s --dial-timeout 1s", "its memory.high is 1.0 MiB", "does not respond", "MemoryHigh", "!client port")
}
