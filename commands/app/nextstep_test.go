package app_test

import (
	"testing"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/cli"
)

// Without quorum no member is alive, but one that answers can still be checked and saved.
func TestNextStepsNameAMemberThatAnswersWithoutQuorum(t *testing.T) {
	t.Parallel()
	report := &health.Report{}
	report.Members = []health.Member{
		{Endpoint: "http://dead:2379", Error: "connection refused"},
		{Endpoint: "http://learner:2379", Reachable: true, Learner: true, Status: &health.Status{}},
		{Endpoint: "http://left:2379", Reachable: true, Status: &health.Status{}},
	}
	nextStep := app.New("etcdkit", cli.Native, &cli.Env{}).AdviseNext(report, []string{"dead:2379"})
	if got, want := nextStep("  etcdkit health"), "  etcdkit --endpoints=http://left:2379 health"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
