package health_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// startKine starts kine over SQLite at a socket, with a namespace and a Secret in clear text.
func startKine(t *testing.T, socket string) {
	t.Helper()
	dir := t.TempDir()
	kine := process.Start(t, process.Command{
		Path: reference.Path(t, reference.Kine), Log: dir + "/log", Env: []string{},
		Args: []string{"--listen-address=unix://" + socket, "--metrics-bind-address=0", "--endpoint=sqlite://" + dir + "/state.db"},
	})
	kine.Await(func(context.Context) bool {
		_, err := os.Stat(socket)
		return err == nil
	})
	for key, kind := range map[string]string{"namespaces/shop": "Namespace", "secrets/shop/db": "Secret"} {
		object := fmt.Sprintf(`{"apiVersion":"v1","kind":%q,"metadata":{"name":%q,"namespace":"shop"}}`, kind, filepath.Base(key))
		if _, err := etcdtest.Client(t, "unix://"+socket).Put(t.Context(), "/registry/"+key, object); err != nil {
			t.Fatal(err)
		}
	}
}

func TestLongKineGetsTrueAnswersOrRefusals(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	root, err := os.MkdirTemp("", "") // the path of a socket is short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(root) })
	server := root + "/var/lib/rancher/k3s/server"
	if err := errors.Join(os.MkdirAll(server+"/db", 0o700), os.WriteFile(server+"/db/state.db", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	startKine(t, server+"/kine.sock")
	run := func(program, line string) (int, string) {
		var out clitest.LockedBuffer
		args := append([]string{program}, strings.Fields(line)...)
		env := clitest.NewEnv(t, args, &out, &out)
		env.Machine = machine.Root(root)
		return commands.Main(t.Context(), args, env), strings.Join(strings.Fields(out.String()), " ")
	}
	endpoint, refusal := " --endpoints unix://"+server+"/kine.sock", []string{"needs etcd", "kine", "!UNHEALTHY", "!leader"}
	for line, want := range map[string]struct {
		code  int
		texts []string
	}{
		"get /registry/secrets/ --prefix --keys-only": {0, []string{"/registry/secrets/shop/db"}},
		"get / --from-key":                      {1, []string{"name a prefix"}},
		"get /registry/secrets/shop/d --prefix": {0, []string{"/registry/secrets/shop/db"}},
		"kube get secrets -A":                   {0, []string{"shop db"}},
		"kube describe secret db -n shop":       {0, []string{"Name: db"}},
		"kube events -A":                        {0, []string{"no objects"}},
		"kube api-resources":                    {0, []string{"secrets"}},
		"secrets scan -o wide":                  {3, []string{"shop/db", "behind kine", "!DATADIR", "!defrag"}},
		"health":                                {4, refusal},
		"top -o json":                           {4, refusal},
		"db du":                                 {4, refusal},
		"kube du":                               {4, refusal},
		"snapshot save " + root + "/a.db":       {4, refusal},
		"defrag-all":                            {5, refusal},
	} {
		for _, connection := range []string{endpoint, " --discover auto"} {
			if code, out := run("etcdkit", line+connection); code != want.code || !hasAll(out, want.texts) {
				t.Errorf("%s%s: exit code %d, want %d and %q:\n%s", line, connection, code, want.code, want.texts, out)
			}
		}
	}
	if _, out := run("etcdkit", "health --discover auto"); !strings.Contains(out, "copy /var/lib/rancher/k3s/server/db") {
		t.Errorf("the refusal lacks the way of k3s: %s", out)
	}
	if code, out := run("etcdctl", "endpoint status"+endpoint); code != 0 {
		t.Errorf("etcdctl has changed: exit code %d: %s", code, out)
	}
}
