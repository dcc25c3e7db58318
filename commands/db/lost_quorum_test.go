package db_test

import (
	"context"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestATimeoutNamesTheLostQuorum(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{Members: 2, Configure: etcdtest.Elections})
	cluster.Members[0].Stop()
	flags := " --command-timeout 500ms --endpoints " + strings.Join(cluster.Endpoints(), ",")
	for line, reads := range map[string]bool{"get a": true, "member list": true, "put a b": false} {
		etcdtest.Until(t, line+" names the lost quorum", func(context.Context) bool {
			code, _, stderr := clitest.Run(t, strings.Fields("etcdkit "+line+flags)...)
			t.Log(stderr)
			return code == 1 && strings.Contains(stderr, "error: no quorum") && strings.Contains(stderr, "--consistency s") == reads
		})
	}
}

func TestKubeAndDBReadFromASurvivor(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{Members: 2, Configure: etcdtest.Elections})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	const key = "/registry/configmaps/shop/app"
	for k, value := range map[string]string{key: clitest.ConfigMap, "/registry/namespaces/shop": `{"kind":"Namespace","apiVersion":"v1","metadata":{"name":"shop"}}`} {
		if _, err := client.Put(t.Context(), k, value); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := etcdtest.Client(t, cluster.Endpoints()[1]).Get(t.Context(), key); err != nil { // the survivor has applied the writes
		t.Fatal(err)
	}
	flags := " --endpoints " + strings.Join(cluster.Endpoints(), ",")
	cluster.Members[0].Stop()
	etcdtest.Until(t, "the hint names the flag", func(context.Context) bool {
		_, _, stderr := clitest.Kit(t, strings.Fields("kube get ns --etcd-prefix /registry --command-timeout 500ms"+flags)...)
		return strings.Contains(stderr, "add --consistency s")
	})
	for line, want := range map[string]string{
		"kube get cm -A": "app", "kube describe cm app -n shop": "app", "kube events -A": "", "kube api-resources": "configmaps", "kube du": "configmaps",
		"kube history cm app -n shop": "created", "kube diff live live": "", "kube extract " + t.TempDir() + "/out -n shop": "",
		"db du": "/registry", "db history live " + key: "created", "db diff live live": "",
	} {
		if strings.HasPrefix(line, "kube") {
			line += " --etcd-prefix /registry"
		}
		code, stdout, stderr := clitest.Kit(t, strings.Fields(line+" --consistency s"+flags)...)
		if code != 0 || !strings.Contains(stdout, want) || !strings.Contains(stderr, "may be outdated") {
			t.Errorf("%s: exit code %d, want %q and a warning\n%s%s", line, code, want, stdout, stderr)
		}
	}
}
