package health_test

import (
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestMaintenanceOnATerminalEndsWithItsResult(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	status, err := s.Client.Status(t.Context(), s.Endpoint)
	if err != nil {
		t.Fatal(err)
	}
	alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: status.Header.MemberId, Alarm: pb.AlarmType_NOSPACE}
	if _, err := pb.NewMaintenanceClient(s.Client.ActiveConnection()).Alarm(t.Context(), alarm); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		line, last string
		hasPlan    bool
	}{
		{"defrag-all --all", "alarm recover --dry-run", false},
		{"alarm recover --dry-run", "nothing was changed", true},
		{"alarm recover", "OK: writes work again", false},
		{"defrag-all --all", "in total on 1 member", false},
		{"defrag-all --all -o wide", "in total on 1 member", true},
		{"member add m2 --learner --peer-urls http://127.0.0.1:1", "--wait", false},
	} {
		got := clitest.OnTerminal(t, 80, clitest.Program(t, "etcdkit", s.Endpoint, tc.line+" --yes --color never"))
		lines := strings.Split(strings.TrimSpace(got), "\n")
		if len(lines) > 23 || !strings.Contains(lines[len(lines)-1], tc.last) || strings.Contains(got, "\n  1. ") != tc.hasPlan {
			t.Errorf("%s: want one screen that ends with %q, with a plan: %t%s", tc.line, tc.last, tc.hasPlan, got)
		}
	}
}
