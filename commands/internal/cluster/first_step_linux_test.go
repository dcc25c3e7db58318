package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/testing/clitest"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/internal/testing/pty"
	"github.com/etcdkit/etcdkit/internal/testing/reference"
)

// patient is a cluster that gets one fault after the other. Its first member always runs.
type patient struct {
	*etcdtest.Servers
	t      *testing.T
	client *clientv3.Client
	dir    string
}

const patientQuota = 4 << 20

func newPatient(t *testing.T) *patient {
	t.Parallel()
	return patientOf(t, etcdtest.ServerOptions{Members: 3, Flags: []string{"--quota-backend-bytes=4194304", "--backend-batch-limit=1"}})
}

func patientOf(t *testing.T, opts etcdtest.ServerOptions) *patient {
	t.Helper()
	servers := etcdtest.StartServers(t, opts)
	return &patient{servers, t, etcdtest.Client(t, servers.Members[0].Endpoint), t.TempDir()}
}

// run pastes a line, whose output must contain the texts, except those that begin with "!".
func (p *patient) run(code int, line string, texts ...string) {
	p.t.Helper()
	out, err := paste(p.t, p.Members[0].Endpoint, p.dir, line)
	got := 0
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		got = exit.ExitCode()
	}
	if got != code || !hasAll(strings.Join(strings.Fields(out), " "), texts) {
		p.t.Fatalf("%s: %v, want exit code %d and %q:\n%s", line, err, code, texts, out)
	}
}

// firstStep waits until health prints the texts, and returns its first command.
func (p *patient) firstStep(flags string, texts ...string) string {
	p.t.Helper()
	var out []byte
	defer func() { p.t.Logf("%s", out) }()
	etcdtest.Until(p.t, strings.Join(texts, ", "), func(context.Context) bool {
		out, _ = clitest.Program(p.t, "etcdkit", p.Members[0].Endpoint, healthLine+" "+flags).Output()
		words := strings.Join(strings.Fields(string(out)), " ")
		return hasAll(words, append(texts, "etcdkit ", "!no leader", "!read failed"))
	})
	return commandsIn(string(out))[0]
}

func (p *patient) status(i int) *clientv3.StatusResponse {
	p.t.Helper()
	status, err := p.client.Status(clitest.Bounded(p.t), p.Members[i].Endpoint)
	if err != nil {
		p.t.Fatal(err)
	}
	return status
}

// fill writes history until the file has a share of the quota, or an alarm is armed.
func (p *patient) fill(share float64) {
	etcdtest.Until(p.t, "a large file", func(ctx context.Context) bool {
		_, _ = p.client.Put(ctx, "big", strings.Repeat("x", 100_000))
		status := p.status(0)
		return float64(status.DbSize) >= share*patientQuota || strings.Contains(strings.Join(status.Errors, ""), "NOSPACE")
	})
}

func (p *patient) arm(id uint64, kind pb.AlarmType) {
	etcdtest.Until(p.t, "an alarm", func(ctx context.Context) bool {
		_, err := pb.NewMaintenanceClient(p.client.ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: id, Alarm: kind})
		return err == nil
	})
}

func (p *patient) add(how func(context.Context, []string) (*clientv3.MemberAddResponse, error), peerURL string) {
	etcdtest.Until(p.t, "a new member", func(ctx context.Context) bool {
		_, err := how(ctx, []string{peerURL})
		return err == nil
	})
}

func TestLongTheFirstStepWorksForSpace(t *testing.T) {
	const fragmented = "--min-free 1 --max-fragmentation 0.0001"
	p := newPatient(t)
	third := p.status(2).Header.MemberId
	p.fill(0.1)
	p.run(0, p.firstStep(fragmented, "is unused"), "dry run")
	p.fill(0.81)
	p.run(0, p.firstStep("", "of the quota is used", "!NOSPACE"), "live key", "dry run")

	p.Members[2].Stop()
	p.run(0, p.firstStep(fragmented, "m3: no answer", "of the quota is used", "!alarm recover", "!defrag-all")+" --dry-run")
	p.run(5, "etcdkit alarm recover", "no member can be taken out of service") // writes still work

	p.fill(2)
	p.arm(third, pb.AlarmType_NOSPACE)
	step := p.firstStep("--sample 1ms", "NOSPACE is armed", "a restart would lose the quorum")
	p.run(0, step, "reads and deletes can stop", "m3: it is down", "!not selected", "a restart would lose the quorum")
	p.run(0, strings.Replace(step, "--dry-run", "--yes", 1), "the member is down, and the others have room")
	p.run(0, "etcdkit put after recovery")

	p.Members[2].Launch()
	p.firstStep("", "3 of 3 voters alive", "m3: ", "alarm recover")
	p.run(0, "etcdkit alarm recover --yes && etcdkit "+healthLine+" --wait 1m", "HEALTHY: ")
}

// No compaction frees live keys, so "alarm recover" refuses until some are deleted.
func TestLongTheFirstStepWorksForLiveKeysThatFillTheQuota(t *testing.T) {
	t.Parallel()
	p := patientOf(t, etcdtest.ServerOptions{})
	etcdtest.Fill(t, p.client, "/logs/", patientQuota/4096, 4096)
	p.Members[0].Stop() // with the quota from the start, free pages would take a varying share of it
	p.Members[0].AddFlags(fmt.Sprint("--quota-backend-bytes=", patientQuota))
	p.Start()
	p.run(1, "etcdkit put one more", "database space exceeded")
	p.run(5, "etcdkit alarm recover --dry-run", "live data alone")
	p.run(0, p.firstStep("--sample 1ms", "NOSPACE is armed", "live keys may fill", "alarm recover"), "/logs/")
	p.run(0, "etcdkit del --prefix /logs/ --yes")
	step := p.firstStep("--sample 1ms", "NOSPACE is armed", "!live keys may fill")
	p.run(0, strings.Replace(step, "--dry-run", "--yes", 1)+" && etcdkit put after recovery")
}

func TestLongTheFirstStepWorksForTwoVoters(t *testing.T) {
	t.Parallel()
	p := patientOf(t, etcdtest.ServerOptions{Members: 2})
	third := p.Join(t)
	p.run(0, strings.NewReplacer("NAME", third.Name, "URL", third.PeerURL).Replace(p.firstStep("", "2 voters tolerate 0 failures")))
	third.Start()
	p.run(0, p.firstStep("", "a third member is being added", "has no vote"))
	p.run(0, "etcdkit "+healthLine+" --wait 1m", "3 of 3 voters alive")
}

func TestLongTheFirstStepWorksForVersions(t *testing.T) {
	t.Parallel()
	p := patientOf(t, etcdtest.ServerOptions{Members: 3, Program: reference.Etcd36})
	upgrade := func(m *etcdtest.Server) {
		m.Use(reference.Etcd37)
		m.Start()
	}
	p.Members[1].Stop()
	upgrade(p.Members[1])
	p.Members[2].Stop()
	p.run(0, p.firstStep("", "different minor versions", "a restart would lose the quorum", "only then, finish the upgrade")+" --dry-run")
	upgrade(p.Members[2])
	p.Members[0].Stop()
	upgrade(p.Members[0])
	p.run(0, "etcdkit "+healthLine+" --wait 1m", "HEALTHY: ", "!minor versions")
}

func TestLongTheFirstStepWorksForSlowReads(t *testing.T) {
	p := newPatient(t)
	step := p.firstStep("--max-latency 1ns", "linearizable reads take", "FSYNC P99, and ROUND TRIPS P99 in panel 2")
	term := pty.Start(t, 160, clitest.Program(t, "etcdkit", p.Members[0].Endpoint, strings.TrimPrefix(step, "etcdkit ")))
	clitest.Shows(t, term, "FSYNC P99")
	term.Type("2")
	clitest.Shows(t, term, "ROUND TRIPS P99")
}

// firstStep waits until a check has the texts, and returns its first command, without the name of the program.
func (n *node) firstStep(code int, line string, texts ...string) string {
	n.t.Helper()
	var out string
	defer func() { n.t.Log(out) }()
	etcdtest.Until(n.t, strings.Join(texts, ", "), func(context.Context) bool {
		got, stdout, stderr := clitest.Run(n.t, strings.Fields("etcdkit "+line)...)
		out = stdout + stderr
		return got == code && hasAll(strings.Join(strings.Fields(out), " "), append(texts, "etcdkit "))
	})
	return strings.TrimPrefix(commandsIn(out)[0], "etcdkit ")
}

func TestLongTheFirstStepWorksForASlowDisk(t *testing.T) {
	var temp unix.Statfs_t
	if unix.Statfs(os.TempDir(), &temp) != nil || temp.Type == unix.TMPFS_MAGIC {
		t.Skip("SKIPPED: TMPDIR is not on a disk")
	}
	onNode(t, reference.Etcd37, func(n *node) {
		const flags = "--name=a --data-dir=/disk/data --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379"
		n.write("/etc/systemd/system/etcd.service", "ExecStart=/bin/etcd "+flags)
		n.etcd(flags, "ETCD_UNSAFE_NO_FSYNC=false")
		n.await(0, "put key value")
		step := n.firstStep(0, lenient+" --sample 1ms --max-fsync 1ns --min-events 2", "DEGRADED", "WAL fsync")
		// The verdict depends on the disk of the test.
		if code, out := n.run(step + " --duration 1s --rounds 1"); !hasAll(out, []string{"/disk/data", "p99"}) || code == 5 {
			t.Errorf("%s: exit %d: %s", step, code, out)
		}
	})
}

func TestLongTheFirstStepWorksForMembers(t *testing.T) {
	p := newPatient(t)
	p.add(p.client.MemberAdd, "http://"+etcdtest.ReservePort(t))
	p.run(0, p.firstStep("", "never started", "!ANOTHER")+" --yes", "emoved")

	learner := p.Join(t)
	p.add(p.client.MemberAddAsLearner, learner.PeerURL)
	promote := p.firstStep("", "has never started", "!ANOTHER")
	learner.Start()
	if again := p.firstStep("", "has no vote"); again != promote {
		t.Errorf("%q before its start, and %q after it", promote, again)
	}
	p.Members[2].Stop()
	p.run(0, p.firstStep("", "m3: no answer")+" --yes", "emoved")
	p.run(0, promote)
	p.run(0, "etcdkit "+healthLine+" --wait 1m", "3 of 3 voters alive")
}

func TestLongTheFirstStepWorksForAlarmsAndDowngrades(t *testing.T) {
	p := newPatient(t)
	p.arm(0xabc, pb.AlarmType_CORRUPT)
	p.run(0, p.firstStep("", "for a removed member"), "EQUAL")
	p.run(0, "etcdkit put after disarm && etcdkit downgrade enable 3.6 --yes")
	p.run(0, p.firstStep("", "a downgrade to 3.6"))

	id := p.status(1).Header.MemberId
	p.arm(id, pb.AlarmType_NOSPACE)
	p.arm(id, pb.AlarmType_CORRUPT)
	p.run(0, p.firstStep("", "NOSPACE is armed", "CORRUPT is armed", "!alarm recover"), "EQUAL")
}

// The restores also give the members different compact revisions, so no hashes can be compared.
func TestLongMembersFromDifferentSnapshots(t *testing.T) {
	p := newPatient(t)
	p.run(0, "etcdkit put a 1 && etcdkit snapshot save old.db && etcdkit put b 1 && etcdkit snapshot save new.db")
	for _, m := range p.Members {
		m.Kill()
	}
	for i, file := range []string{"new.db", "old.db", "new.db"} {
		m := p.Members[i]
		if err := os.RemoveAll(m.DataDir); err != nil {
			t.Fatal(err)
		}
		p.run(0, "etcdkit snapshot restore "+file+" --bump-revision 1000 --mark-compacted --initial-cluster-token same --data-dir "+m.DataDir+
			" --name "+m.Name+" --initial-cluster "+p.InitialCluster())
	}
	p.Start()
	p.run(3, p.firstStep("", "UNHEALTHY: m2: its data differs", "3 of 3"), `"b"`, "m2 disagrees", "!m1 disagrees")
	p.Members[2].Stop()
	p.run(3, p.firstStep("", "UNHEALTHY: the members' data differs"), `"b"`, "no majority", "!disagrees")
}
