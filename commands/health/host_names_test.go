package health_test

import (
	"context"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestADeadMemberIsOneMemberByNameAndByAddress(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true, Grows: true})
	names := strings.Split(strings.ReplaceAll(strings.Join(cluster.Endpoints(), ","), "127.0.0.1", "localhost"), ",")
	run := func(line string, endpoints ...string) (int, string) {
		code, out, errs := clitest.Kit(t, append(strings.Fields(line), "--endpoints="+strings.Join(endpoints, ","))...)
		return code, out + errs
	}
	cluster.Members[2].Kill()
	var out string
	etcdtest.Until(t, "a leader", func(context.Context) bool {
		_, out = run("health --sample 0", names...)
		return strings.Contains(out, "\nDEGRADED: ")
	})
	if strings.Contains(out, "no known member") || strings.Contains(out, cluster.Members[2].Endpoint) {
		t.Errorf("the dead member is shown twice:\n%s", out)
	}
	if _, out := run("endpoint status --cluster", names...); strings.Contains(out, "tunnel") {
		t.Errorf("a host name is taken for a tunnel:\n%s", out)
	}

	spare := cluster.Join(t)
	replace := " --name m4 --peer-urls " + spare.PeerURL
	for old, endpoints := range map[string][]string{"m3": names[:1], names[2]: names} {
		if code, out := run("member replace --dry-run "+old+replace, endpoints...); code != 0 {
			t.Errorf("replace %s through %s: exit code %d\n%s", old, endpoints, code, out)
		}
	}
	_, out = run("member replace m3 --deadline 1ms"+replace, names...)
	if _, list := run("member list", names[0]); strings.Contains(list, "m3") || !strings.Contains(list, spare.PeerURL) {
		t.Errorf("want the new member in place of m3:\n%s\n%s", out, list)
	}
}
