package thisnode

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func TestLongRemovedFlagsAgreeWithTheServers(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	ask := func(server reference.Program, args ...string) string {
		out, _ := exec.CommandContext(t.Context(), reference.Path(t, server), append(args, "--help")...).CombinedOutput()
		return string(out)
	}
	knows := func(server reference.Program, name string) bool {
		out := ask(server, "--"+name+"=true")
		return !strings.Contains(out, etcdlog.UnknownFlag) && !strings.Contains(out, "unrecognized feature gate")
	}
	for to, servers := range map[string][2]reference.Program{"3.6": {reference.Etcd35, reference.Etcd36}, "3.7": {reference.Etcd36, reference.Etcd37}} {
		before, after := servers[0], servers[1]
		for _, found := range regexp.MustCompile(`(?m)^\s+--([\w-]+)`).FindAllStringSubmatch(ask(before), -1) {
			if name := found[1]; removedFlags()[name].in != to && !knows(after, name) && knows(before, name) {
				t.Errorf("%s has removed --%s", to, name)
			}
		}
		for name, old := range removedFlags() {
			if old.in == to && knows(after, name) {
				t.Errorf("%s knows --%s", to, name)
			}
			if old.in == to && old.successor != "" && (!knows(before, old.successor) || !knows(after, old.successor)) {
				t.Errorf("--%s does not work before and after the upgrade to %s", old.successor, to)
			}
		}
	}
}

func TestUpgradeNamesEachFormOfASetting(t *testing.T) {
	t.Parallel()
	const url = "http://127.0.0.1:2379"
	for _, tc := range []struct {
		file, text string
		severity   problem.Severity
		next       string
	}{
		{"etc/default/etcd", `DAEMON_ARGS="--listen-client-urls ` + url + ` --experimental-initial-corrupt-check=false"`, problem.Critical, "with --feature-gates=InitialCorruptCheck=false in /etc/default/etcd"},
		{"etc/etcd.env", "ETCD_LISTEN_CLIENT_URLS=" + url + "\nETCD_EXPERIMENTAL_MEMORY_MLOCK=true\nETCD_PROXY=off", problem.Warning, "with ETCD_MEMORY_MLOCK"},
		{"etc/etcd/etcd.yml", "listen-client-urls: " + url + "\nexperimental-compaction-batch-limit: 5\ndiscovery:", problem.Warning, "with compaction-batch-limit"},
		{
			"etc/kubernetes/manifests/etcd.yaml", `spec: {containers: [{name: etcd, args: ["--listen-client-urls=` + url + `"], env: [{name: ETCD_DISCOVERY, value: x}]}]}`,
			problem.Warning, "remove ETCD_DISCOVERY",
		},
	} {
		node, err := distro.Discover(fstest.MapFS{tc.file: {Data: []byte(tc.text)}}, "")
		if got := JudgeUpgrade(node, "3.7"); len(got) != 1 || got[0].Severity != tc.severity || !strings.Contains(got[0].Advice.String(), tc.next) {
			t.Errorf("%s: %v, %v", tc.file, got, err)
		}
	}
}
