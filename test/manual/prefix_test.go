package manual_test

import (
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/guide"
	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestTheRecipeRenamesAPrefix(t *testing.T) {
	t.Parallel()
	need.Program(t, "jq")
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	client, sh := etcdtest.Client(t, cluster.Endpoints()...), newGuideShell(t, cluster)
	page := guide.Follow(t, docs+"inspect.md#copy-or-rename-a-prefix")
	run := func(commands, want string) {
		t.Helper()
		if code, out := sh.Sh(t, "set -e\n"+commands); code != 0 || !strings.Contains(out, want) {
			t.Fatalf("%s: exit code %d, want %q\n%s", commands, code, want, out)
		}
	}
	lease, err := client.Grant(t.Context(), 3600)
	if err != nil {
		t.Fatal(err)
	}
	const binary = "\xff\x00\n"
	for _, key := range []string{"/app/a", "/app/app/é", "/apple"} {
		if _, err := client.Put(t.Context(), key, binary, clientv3.WithLease(lease.ID)); err != nil {
			t.Fatal(err)
		}
	}

	run(page.Block("jq"), "Created 2 keys")
	run(page.Block("del"), "Would delete 2 keys")
	run(strings.Replace(page.Block("del"), " --dry-run", "", 1), "2")

	got, err := client.Get(t.Context(), "/", clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	var keys []string
	for _, kv := range got.Kvs {
		keys = append(keys, string(kv.Key))
		if string(kv.Value) != binary || kv.Lease != int64(lease.ID) {
			t.Errorf("%s has lost its value or its lease", kv.Key)
		}
	}
	if want := "/apple /new/a /new/app/é"; strings.Join(keys, " ") != want {
		t.Errorf("got the keys %q, want %s", keys, want)
	}
}
