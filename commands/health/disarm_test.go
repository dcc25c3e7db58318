package health_test

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestDisarmSaysThatTheDatabaseIsStillFull(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: []string{"--quota-backend-bytes=4194304", "--backend-batch-limit=1"}})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	var err error
	for err == nil {
		_, err = client.Put(t.Context(), "a", strings.Repeat("x", 256<<10))
	}
	if !errors.Is(err, rpctypes.ErrNoSpace) {
		t.Fatal(err)
	}
	disarm := []string{"alarm", "disarm", "--endpoints", cluster.Endpoints()[0], "--command-timeout", "1m"}

	code, stdout, stderr := clitest.Kit(t, disarm...)
	if code != 0 || !regexp.MustCompile(`^[0-9a-f]{16} NOSPACE\n$`).MatchString(stdout) {
		t.Errorf("exit code %d; the result for scripts is %q", code, stdout)
	}
	if !regexp.MustCompile(`^etcdkit: disarmed 1 alarm\n.*still uses \d+% of its quota.*\n  etcdkit .*alarm recover\n$`).MatchString(stderr) {
		t.Errorf("the messages are:\n%s", stderr)
	}
	code, stdout, stderr = clitest.Kit(t, append([]string{"alarm", "recover"}, disarm[2:]...)...)
	if code != 0 || !strings.Contains(stdout, "OK: writes work; freed ") {
		t.Errorf("the suggested command: exit code %d\n%s%s", code, stdout, stderr)
	}
	code, stdout, stderr = clitest.Kit(t, disarm...)
	if code != 0 || stdout+stderr != "" {
		t.Errorf("without an alarm: exit code %d\n%s%s", code, stdout, stderr)
	}
}

func TestDisarmSuggestsNoRecoveryThatWouldDoNothing(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: []string{"--backend-batch-limit=1"}})
	member := cluster.Members[0]
	client := etcdtest.Client(t, member.Endpoint)
	for range 16 {
		if _, err := client.Put(t.Context(), "a", strings.Repeat("x", 256<<10)); err != nil {
			t.Fatal(err)
		}
	}
	status, err := client.Status(t.Context(), member.Endpoint)
	if err != nil {
		t.Fatal(err)
	}
	member.Stop()
	member.AddFlags(fmt.Sprint("--quota-backend-bytes=", status.DbSize*100/78))
	member.Start()
	alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: status.Header.GetMemberId(), Alarm: pb.AlarmType_NOSPACE}
	if _, err := pb.NewMaintenanceClient(etcdtest.Client(t, member.Endpoint).ActiveConnection()).Alarm(t.Context(), alarm); err != nil {
		t.Fatal(err)
	}

	code, _, stderr := clitest.Kit(t, "alarm", "disarm", "--endpoints", member.Endpoint, "--command-timeout", "1m")
	if code != 0 || stderr != "etcdkit: disarmed 1 alarm\n" {
		t.Errorf("exit code %d; the messages are:\n%s", code, stderr)
	}
	code, stdout, stderr := clitest.Kit(t, "alarm", "recover", "--endpoints", member.Endpoint, "--command-timeout", "1m")
	if code != 0 || !regexp.MustCompile(`7\d% of the quota is used: writes are not blocked`).MatchString(stdout) {
		t.Errorf("alarm recover: exit code %d\n%s%s", code, stdout, stderr)
	}
}
