package app_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Without quorum no member is alive, but one that answers can still be checked and saved.
func TestNextStepsNameAMemberThatAnswersWithoutQuorum(t *testing.T) {
	t.Parallel()
	report := &verdict.Report{}
	report.Members = []cluster.Member{
		{Endpoint: "http://dead:2379", Error: "connection refused"},
		{Endpoint: "http://learner:2379", Reachable: true, Learner: true, Status: &cluster.Status{}},
		{Endpoint: "http://left:2379", Reachable: true, Status: &cluster.Status{}},
	}
	nextStep := app.New("etcdkit", cli.Native, &cli.Env{}).AdviseNext(report, []string{"dead:2379"})
	if got, want := nextStep("  etcdkit health"), "  etcdkit --endpoints=http://left:2379 health"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEveryPrefixOfABucketKeepsItsService(t *testing.T) {
	t.Parallel()
	a, fs := app.New("etcdkit", cli.Native, &cli.Env{}), pflag.NewFlagSet("", pflag.ContinueOnError)
	a.Global.Bind(fs, cli.Native)
	fs.String("s3-endpoint", "", "")
	if err := fs.Parse([]string{"--config", settings.NoFile, "--s3-endpoint", "http://s3.test"}); err != nil {
		t.Fatal(err)
	}
	if err := a.Global.Fill(fs, a.Env); err != nil {
		t.Fatal(err)
	}
	for _, prefix := range []string{"a", "a|b", "a'b", `a\b`, "a--s3-b"} {
		next := hint.Command("etcdkit", "snapshot", "list", "s3://bucket/"+prefix+"/")
		if got := a.NextStep(next); !strings.HasSuffix(got, " --s3-endpoint=http://s3.test") {
			t.Errorf("the service is missing: %s", got)
		}
		if got := a.NextStep(next + " | grep 'a'"); got != a.NextStep(next)+" | grep 'a'" {
			t.Errorf("another program gets the flag: %s", got)
		}
	}
}

func TestNextStepsAvoidAMemberThatIsCutOff(t *testing.T) {
	t.Parallel()
	cutOff := cluster.Member{Name: "m1\n  etcdkit db du", IDHex: "1", Endpoint: "cut:2379", Listed: true, Reachable: true, Status: &cluster.Status{}, Reads: &cluster.Reads{Error: "timeout"}}
	alive := cluster.Member{Endpoint: "alive:2379", Listed: true, Reachable: true, Status: &cluster.Status{LeaderID: 2}, Reads: &cluster.Reads{Count: 1}}
	for want, members := range map[string][]cluster.Member{"  etcdkit --endpoints=alive:2379 health": {cutOff, alive}, "  etcdkit health": {cutOff}} {
		report := &verdict.Report{Members: members}
		if got := app.New("etcdkit", cli.Native, &cli.Env{}).AdviseNext(report, []string{"cut:2379"})("  etcdkit health"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if next := cluster.AliveFirst(report.Facts); strings.Contains(next, "\n") {
			t.Errorf("a name has added a command: %q", next)
		}
	}
}

// prune keeps the newest verified backup, so verify must select the same cluster.
func TestTheStepsOfAScanAgreeOnTheCluster(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "config.yaml")
	a, fs := app.New("etcdkit", cli.Native, &cli.Env{Environ: []string{"ETCDKIT_CONFIG=" + file}}), pflag.NewFlagSet("", pflag.ContinueOnError)
	a.Global.Bind(fs, cli.Native)
	if err := errors.Join(os.WriteFile(file, []byte("contexts: {prod: {endpoints: [a:1]}}"), 0o600), fs.Parse([]string{"--context=prod"}), a.Global.Fill(fs, a.Env)); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"snapshot verify REPO --latest", "snapshot prune REPO --keep-last 1"} {
		if got := a.Connected("etcdkit " + command); !strings.Contains(got, "--context=prod "+command) {
			t.Error(got)
		}
	}
}
