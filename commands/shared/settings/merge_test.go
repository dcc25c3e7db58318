package settings_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/test/support/golden"
)

// The context "c" of each row, by its title. DIR has the files ctx, var, flag and login.
var contextsOfRows = map[string]string{
	"no file":           "",
	"plain":             "endpoints: [http://a:1, http://b:1], command-timeout: 9s",
	"https":             "endpoints: [https://a:1, https://b:1], user: root, password: ctx-pw",
	"certificates":      "endpoints: 'a:1,b:1', cacert: /c/ca, cert: /c/crt, key: /c/key, user: root, password-file: DIR/ctx, command-timeout: 9s",
	"SRV":               "discovery-srv: c.test, cacert: /c/ca, user: root, password: ctx-pw",
	"user":              "endpoints: [a:1], user: root",
	"user:password":     "endpoints: [a:1], user: 'root:ctx-pw'",
	"password":          "endpoints: [a:1], user: root, password: ctx-pw",
	"password-file":     "endpoints: [a:1], user: root, password-file: DIR/ctx",
	"password, no user": "endpoints: [a:1], password: ctx-pw",
	"two passwords":     "endpoints: [a:1], user: 'root:inline-pw', password: 'file:DIR/ctx'",
	"token":             "endpoints: [a:1], auth-jwt-token: ctx-token",
	"token and user":    "endpoints: [a:1], auth-jwt-token: ctx-token, user: root, password: ctx-pw",
	"login in a file":   "endpoints: [a:1], user: 'file:DIR/login'",
	"missing secret":    "endpoints: [a:1], user: root, password: 'env:UNSET'",
	"env:":              "endpoints: [a:1], user: root, password: 'env:ETCDKIT_PASSWORD'",
}

// A grid has a row for each combination of a context, variables and flags.
type grid struct{ contexts, variables, flags []string }

func grids() map[string]grid {
	return map[string]grid{
		"typed-login": {
			contexts: []string{
				"no file", "user", "user:password", "password", "password-file", "password, no user", "two passwords", "token", "token and user",
				"login in a file", "missing secret",
			},
			variables: []string{""},
			flags: []string{
				"", "--user=root", "--user=app", "--user=app:flag-pw", "--user=root:flag-pw", "--user=app:", "--password=flag-pw", "--password-file=DIR/flag",
				"--user=app --password=flag-pw", "--user=app --password-file=DIR/flag", "--user=app:inline-pw --password=flag-pw",
				"--user=app:inline-pw --password-file=DIR/flag", "--auth-jwt-token=flag-token", "--user=", "--password=", "--auth-jwt-token=",
			},
		},
		"login-in-variables": {
			contexts: []string{"no file", "user", "password-file", "env:"},
			variables: []string{
				"ETCDKIT_PASSWORD=var-pw", "ETCDKIT_PASSWORD_FILE=DIR/var", "ETCDCTL_USER=root:var-pw", "ETCDCTL_USER=ops ETCDCTL_PASSWORD=var-pw",
				"ETCDCTL_USER=ops:inline-pw ETCDCTL_PASSWORD=var-pw", "ETCDCTL_AUTH_JWT_TOKEN=var-token",
			},
			flags: []string{"", "--context=c", "--user=root", "--user=app", "--user=app:flag-pw", "--password=flag-pw", "--endpoints=x:1 --user=root"},
		},
		"typed-cluster": {
			contexts:  []string{"no file", "plain", "https", "certificates", "SRV"},
			variables: []string{""},
			flags: []string{
				"", "--endpoints=b:1", "--endpoints=https://B:1/", "--endpoints=http://b:1", "--endpoints=b:1,x:1", "--endpoints=b:2", "--endpoints=http://x:1",
				"--endpoints=x:1 --cacert=/f/ca --user=root", "--endpoints=b:1 --cacert= --cert= --key=", "--discovery-srv=c.test", "--discovery-srv=x.test",
				"--discovery-srv=c.test --discovery-srv-name=x", "--discovery-srv=x.test --endpoints=b:1", "--cacert=/f/ca", "--cert=/f/crt",
				"--cert=/f/crt --key=/f/key", "--insecure-skip-tls-verify", "--resolve=a:1=x:1", "--command-timeout=1s", "--config=none", "--context=other",
				"--context=unknown", "--context=c --endpoints=x:1", "--context=c --endpoints=https://x:1", "--context=c --endpoints=http://x:1",
				"--context=c --endpoints=http://b:1 --user=app:flag-pw", "--context=c --discovery-srv=x.test",
			},
		},
		"cluster-in-variables": {
			contexts: []string{"no file", "plain", "https", "SRV"},
			variables: []string{
				"ETCDCTL_ENDPOINTS=https://b:1", "ETCDCTL_ENDPOINTS=b:1", "ETCDCTL_ENDPOINTS=http://b:1", "ETCDCTL_ENDPOINTS=x:1 ETCDKIT_ENDPOINTS=y:1",
				"ETCDCTL_ENDPOINTS=x:1 ETCDCTL_CACERT=/v/ca ETCDCTL_USER=ops:var-pw", "ETCDCTL_DISCOVERY_SRV=x.test", "ETCDCTL_CACERT=/v/ca",
				"ETCDKIT_CONTEXT=c", "ETCDKIT_CONTEXT=other", "ETCDKIT_CONTEXT=c ETCDCTL_ENDPOINTS=x:1", "ETCDCTL_COMMAND_TIMEOUT=7s", "ETCDCTL_MAX_RECV_BYTES=much",
			},
			flags: []string{"", "--context=c", "--endpoints=https://b:1", "--endpoints=z:1"},
		},
	}
}

// The files in testdata/connections have the connection that each combination of flags, variables and file leads to.
func TestConnections(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, secret := range map[string]string{"ctx": "ctx-pw", "var": "var-pw", "flag": "flag-pw", "login": "root:ctx-pw"} {
		writeConfigAt(t, filepath.Join(dir, name), secret+"\n")
	}
	for name, g := range grids() {
		got, path := strings.ReplaceAll(g.results(t, dir), dir, "DIR"), filepath.Join("testdata", "connections", name+".txt")
		if golden.Update() {
			writeConfigAt(t, path, got)
		}
		want, err := os.ReadFile(path)
		if diff := cmp.Diff(strings.Split(string(want), "\n"), strings.Split(got, "\n")); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", path, err, diff)
		}
	}
}

func (g grid) results(t *testing.T, dir string) string {
	var table strings.Builder
	inDir := func(text string) string { return strings.ReplaceAll(text, "DIR/", dir+"/") }
	for _, title := range g.contexts {
		file, context := settings.NoFile, contextsOfRows[title]
		if context != "" {
			file = writeConfigAt(t, filepath.Join(dir, "config.yaml"), inDir("context: c\ncontexts: {c: {"+context+"}, other: {endpoints: [o:1]}}"))
		}
		fmt.Fprintf(&table, "# %s {%s}\n", title, context)
		for _, variables := range g.variables {
			for _, flags := range g.flags {
				result := connectionOf(t, strings.Fields(inDir(flags)), append(strings.Fields(inDir(variables)), "ETCDKIT_CONFIG="+file))
				fmt.Fprintf(&table, "%s => %s\n", strings.TrimSpace(variables+" etcdkit "+flags), result)
			}
		}
	}
	return table.String()
}

// typist answers each question for a password.
type typist struct{ io.Reader }

func (typist) Write(p []byte) (int, error)         { return len(p), nil }
func (typist) Close() error                        { return nil }
func (typist) ReadPassword(string) (string, error) { return "asked", nil }

// connectionOf describes the connection of a command line, or its refusal.
func connectionOf(t *testing.T, args, environ []string) string {
	var f settings.Flags
	fs := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.Bind(fs, cli.Native)
	if err := fs.Parse(args); err != nil {
		t.Fatal(err)
	}
	env := &cli.Env{Environ: environ, Err: io.Discard, TTY: func() (cli.Terminal, error) { return typist{}, nil }}
	if err := f.Fill(fs, env); err != nil {
		return "REFUSED: " + err.Error()
	}
	origins, domain, reached := originsOf(f.Settings(fs)), f.DiscoverySRV, f.ReachedContext()
	f.DiscoverySRV = "" // no name server is asked
	c, err := f.Connection(env)
	if err != nil {
		return "REFUSED: " + err.Error()
	}
	words := []string{strings.Join(c.Endpoints, ",")}
	if domain != "" {
		words[0] = "SRV:" + domain
	}
	for _, field := range [][2]string{
		{"ca", c.TLS.CACert},
		{"cert", c.TLS.Cert},
		{"key", c.TLS.Key},
		{"user", c.Auth.User},
		{"password", c.Auth.Password},
		{"token", c.Auth.Token},
		{"timeout", strings.TrimPrefix(f.CommandTimeout.String(), "5s")},
		{"context", f.SelectedContext()},
		{"reached", reached},
	} {
		if field[1] != "" {
			words = append(words, field[0]+"="+field[1])
		}
	}
	return strings.Join(append(words, origins...), " ")
}

// originsOf groups the names of the settings by their source.
func originsOf(all []settings.Setting) (groups []string) {
	for _, source := range []string{"flag", "variable", "configuration"} {
		var names []string
		for _, s := range all {
			if strings.HasPrefix(s.Source, source) && !slices.Contains([]string{"config", "context"}, s.Name) {
				names = append(names, s.Name)
			}
		}
		if names != nil {
			groups = append(groups, strings.Replace(source, "configuration", "file", 1)+"("+strings.Join(names, ",")+")")
		}
	}
	return groups
}

func TestTheContextOfARepositoryReplacesOnlyTheCurrentOne(t *testing.T) {
	t.Parallel()
	file, err := settings.Parse("", []byte("context: a\ncontexts: {a: {endpoints: [a:1]}, b: {endpoints: [b:1]}, c: {endpoints: [c:1]}}"))
	if err != nil {
		t.Fatal(err)
	}
	flag := func(name, value string) settings.Layer {
		return settings.Layer{name: {FileSetting: settings.FileSetting{Values: []string{value}}, Origin: settings.Origin{Source: settings.FromFlag}}}
	}
	for want, typed := range map[string]settings.Layer{"b at b:1": nil, "c at c:1": flag("context", "c"), " at x:1": flag("endpoints", "x:1"), "a at a:1": flag("endpoints", "a:1")} {
		c, err := settings.MergeConnection(settings.Inputs{Typed: typed, File: file, Target: settings.Target{Name: "r", File: file, Context: "b"}})
		if got := c.SelectedContext() + " at " + strings.Join(c.Conn.Endpoints, ","); err != nil || got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
