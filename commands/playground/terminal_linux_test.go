package playground_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

func TestMembersOfAPlaygroundCanBeBroken(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	cmd := clitest.Program(t, "etcdkit", "", "playground --members 2")
	cmd.Env = append(cmd.Env, "TMPDIR="+t.TempDir(), "ETCDKIT_REPOSITORY=s3://prod/")
	term := pty.Start(t, 80, cmd)
	term.Wait("Press Ctrl-C")
	clitest.Found(t, term, `unset .*(ETCDKIT_REPOSITORY)`)
	endpoint, _, _ := strings.Cut(clitest.Found(t, term, `ETCDKIT_ENDPOINTS=(\S+)`), ",")
	before := logSyncs(t, endpoint)
	clitest.Run(t, "etcdkit", "--endpoints", endpoint, "put", "a", "1")
	if logSyncs(t, endpoint) == before {
		t.Error("the log is not synced, so top cannot show the latency of the disk")
	}
	etcdtest.Until(t, "a member that is called leader", func(context.Context) bool {
		term.Type("pause leader\n")
		return strings.Contains(term.Text(), "Try: isolate m")
	})
	for _, step := range []struct {
		typed, answer string
		serves        bool
	}{
		{"kill m9\n", "a member: m1, m2, or all.", true},
		{"kil m1\n", "Did you mean kill?", true},
		{"isolate m2\n", "m2 is cut off", false},
		{"status\n", "  isolated", false},
		{"start m2\n", "m2 is running", true},
		{"kill m2\nrestart m1\n", "m1 is starting", false},
		{"restart m1\nstart m2\n", "m2 is starting", true},
		{"kill all\n", "type: start all", false},
		{"start all\n", "m2 is starting", true},
		{"kill m1\nrestart m2\nisolate m2\n", "m2 is not serving", false},
	} {
		term.Type(step.typed)
		term.Wait(step.answer)
		etcdtest.Until(t, "the effect of "+step.typed, func(context.Context) bool {
			code, _, _ := clitest.Run(t, "etcdkit", "--endpoints", endpoint, "--command-timeout=500ms", "get", "a")
			return (code == 0) == step.serves
		})
	}
	term.Type("\x03") // while m2 waits for quorum
	if text := term.End(); cmd.Wait() != nil {
		t.Errorf("%s:\n%s", cmd.ProcessState, text)
	}
}

// Under its old ID, a member without data would panic, and end the whole playground.
func TestAWipedMemberDoesNotStartUnderItsOldID(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	cmd := clitest.Program(t, "etcdkit", "", "playground --members 2")
	cmd.Env = append(cmd.Env, "TMPDIR="+t.TempDir())
	term := pty.Start(t, 200, cmd)
	term.Wait("Press Ctrl-C")
	for _, step := range []struct{ typed, answer string }{
		{"wipe m2\nstatus\n", "  wiped"},
		{"start m2\n", " --name m2 --peer-urls http://127.0.0.1:"},
		{"wipe all\nstart m1\n", "no other member is serving"},
	} {
		term.Type(step.typed)
		term.Wait(step.answer)
	}
	clitest.Found(t, term, `etcdkit member replace ([0-9a-f]{16}) `) // the name would later select the new member
	term.Type("\x03")
	if text := term.End(); cmd.Wait() != nil {
		t.Errorf("%s:\n%s", cmd.ProcessState, text)
	}
}

func logSyncs(t *testing.T, endpoint string) uint64 {
	t.Helper()
	page, err := ask.Scraper(http.DefaultClient, nil)(t.Context(), endpoint)
	if err != nil {
		t.Fatal(err)
	}
	return page["etcd_disk_wal_fsync_duration_seconds"].GetMetric()[0].GetHistogram().GetSampleCount()
}
