package settings_test

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestTheLoginOfTheBackupsGoesOnlyToTheEtcdOfThisNode(t *testing.T) {
	t.Parallel()
	const (
		login  = `, user: root, password: "env:PW"`
		own    = `endpoints: "http://10.0.0.1:2379,http://10.0.0.2:2379"`
		member = "ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:2379,http://10.0.0.1:2379\n"
	)
	for name, tc := range map[string]struct{ context, args, variable, node, want string }{
		"it lists this node":             {context: own + login, want: "root"},
		"it lists loopback":              {context: `endpoints: "127.0.0.1:2379"` + login, want: "root"},
		"it lists another cluster":       {context: `endpoints: "http://10.0.0.9:2379"` + login},
		"it resolves to another cluster": {context: own + login + `, resolve: "10.0.0.1:2379=10.0.0.9:2379"`},
		"it uses TLS":                    {context: `endpoints: "https://10.0.0.1:2379"` + login},
		"it uses TLS with the others":    {context: `endpoints: "https://10.0.0.2:2379,10.0.0.1:2379"` + login},
		"it has no password":             {context: own + ", user: root"},
		"its password file is gone":      {context: own + ", user: root, password-file: /nonexistent/pw"},
		"its variable is not set":        {context: own + `, user: root, password: "env:GONE"`},
		"the node names other endpoints": {context: own + login, node: "ETCDCTL_ENDPOINTS=http://10.0.0.9:2379"},
		"endpoints are typed":            {context: own + login, args: "--endpoints 10.0.0.9:2379"},
		"a variable has endpoints":       {context: own + login, variable: "ETCDCTL_ENDPOINTS=10.0.0.9:2379"},
		"discovery is off":               {context: own + login, args: "--discover none"},
		"the user is removed":            {context: own + login, args: "--user="},
		"a variable has a login":         {context: own + login, variable: "ETCDCTL_USER=app:other", want: "app"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "config.yaml")
			text := "contexts: {job: {" + tc.context + "}}\nrepositories: {main: {url: /backups/, context: job}}\n"
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			f := &settings.Flags{Root: machinetest.New(t, fstest.MapFS{"etc/default/etcd": {Data: []byte(member + tc.node)}})}
			set := pflag.NewFlagSet("", pflag.ContinueOnError)
			f.Bind(set, cli.Native)
			env := &cli.Env{Err: io.Discard, Environ: append(strings.Fields(tc.variable), "PW=secret", "ETCDKIT_CONFIG="+file)}
			if err := set.Parse(strings.Fields(tc.args)); err != nil {
				t.Fatal(err)
			}
			if err := f.Fill(set, env); err != nil {
				t.Fatal(err)
			}
			c, err := f.Connection(env)
			isLent := tc.want == "root"
			if err != nil || c.Auth.User != tc.want || (c.Auth.Password == "secret") != isLent || len(c.Endpoints) != 1 {
				t.Fatalf("user %q at %s, want %q: %v", c.Auth.User, c.Endpoints, tc.want, err)
			}
			if (f.ImpliedContext() == "job") != isLent || strings.Contains(f.StoredPassword(), "context job") != isLent {
				t.Errorf("hints name the context %q, and say %q", f.ImpliedContext(), f.StoredPassword())
			}
			if (c.DialTimeout == f.CommandTimeout) != (tc.want != "") {
				t.Errorf("a connection has %s, and a request %s", c.DialTimeout, f.CommandTimeout)
			}
		})
	}
}
