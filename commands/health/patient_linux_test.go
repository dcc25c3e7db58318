package health_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// patient is a cluster that gets one fault after the other. Its first member always runs.
type patient struct {
	*etcdtest.Servers
	t      *testing.T
	client *clientv3.Client
	dir    string
}

const patientQuota = 4 << 20

func smallQuota() []string {
	return []string{"--quota-backend-bytes=4194304", "--backend-batch-limit=1"}
}

// newPatient has three members, any of which the test may stop.
func newPatient(t *testing.T) *patient {
	t.Parallel()
	return patientOf(t, etcdtest.ServerOptions{Members: 3, Elections: true, Flags: smallQuota()})
}

func newCalmPatient(t *testing.T) *patient {
	t.Parallel()
	return patientOf(t, etcdtest.ServerOptions{Members: 3, Flags: smallQuota()})
}

func patientOf(t *testing.T, opts etcdtest.ServerOptions) *patient {
	t.Helper()
	opts.Grows = true      // the advice can add members
	if opts.Members <= 1 { // a single voter has no rival, and waits for an election at each start
		opts.Elections = true
	}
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

// finds waits until health prints the texts, and returns its output.
func (p *patient) finds(flags string, texts ...string) string {
	p.t.Helper()
	var out []byte
	defer func() { p.t.Logf("%s", out) }()
	etcdtest.Until(p.t, strings.Join(texts, ", "), func(context.Context) bool {
		out, _ = clitest.Program(p.t, "etcdkit", p.Members[0].Endpoint, healthLine+" "+flags).Output()
		return hasAll(strings.Join(strings.Fields(string(out)), " "), texts)
	})
	return string(out)
}

// firstStep returns the first command for this host of a check that has the texts, and has met no election.
func (p *patient) firstStep(flags string, texts ...string) string {
	p.t.Helper()
	commands := commandsIn(p.finds(flags, append(texts, "etcdkit ", "!no leader", "!read failed")...))
	return slices.DeleteFunc(commands, func(line string) bool { return line == "etcdkit health" })[0]
}

// recovers waits until the cluster is HEALTHY.
func (p *patient) recovers(texts ...string) {
	p.t.Helper()
	p.run(0, "etcdkit "+healthLine+" --wait 1m", append(texts, "HEALTHY: ")...)
}

// wipe stops a member, and deletes its data.
func (p *patient) wipe(m *etcdtest.Server) {
	p.t.Helper()
	m.Kill()
	if err := os.RemoveAll(m.DataDir); err != nil {
		p.t.Fatal(err)
	}
}

func (p *patient) status(i int) *clientv3.StatusResponse {
	p.t.Helper()
	status, err := p.client.Status(clitest.Bounded(p.t), p.Members[i].Endpoint)
	if err != nil {
		p.t.Fatal(err)
	}
	return status
}

// fill writes history until the file of the first member has a share of the quota, or an alarm is armed. With larger values, the
// free pages of the members would differ by a fifth of the quota, and another member could be full by then.
func (p *patient) fill(share float64) {
	etcdtest.Until(p.t, "a large file", func(ctx context.Context) bool {
		for range 10 {
			_, _ = p.client.Put(ctx, "big", strings.Repeat("x", 10_000))
		}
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

// firstStep waits until a check has the texts, and returns its first command, without the name of the program.
func (n *node) firstStep(code int, line string, texts ...string) string {
	n.t.Helper()
	var out string
	defer func() { n.t.Log(out) }()
	etcdtest.Until(n.t, strings.Join(texts, ", "), func(context.Context) bool {
		got, stdout, stderr := n.etcdkit(line)
		out = stdout + stderr
		return got == code && hasAll(strings.Join(strings.Fields(out), " "), append(texts, "etcdkit "))
	})
	return strings.TrimPrefix(commandsIn(out)[0], "etcdkit ")
}

// write makes a number of small revisions of one key.
func (p *patient) write(revisions int) {
	p.t.Helper()
	var writes errgroup.Group
	writes.SetLimit(100)
	for range revisions {
		writes.Go(func() error {
			_, err := p.client.Put(p.t.Context(), "small", "")
			return err
		})
	}
	if err := writes.Wait(); err != nil {
		p.t.Fatal(err)
	}
}
