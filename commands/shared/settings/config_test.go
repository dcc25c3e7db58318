package settings_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
)

const file = `
context: lab
contexts:
  lab:
    endpoints: [https://lab-1:2379, https://lab-2:2379]
    cacert: /lab/ca.crt
  prod.example.com:
    endpoints: https://prod:2379
    command-timeout: 30s
    user: ops
    password-file: /run/secrets/etcd
repositories:
  main: {url: "s3://bucket/etcd/"}
`

func writeConfig(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func writeConfigAt(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// fill runs the flags through parsing and filling, as the root command does.
func fill(t *testing.T, args, environ []string) (settings.Flags, error) {
	t.Helper()
	var f settings.Flags
	fs := pflag.NewFlagSet("test", pflag.ContinueOnError)
	f.Bind(fs, cli.Native)
	if err := fs.Parse(args); err != nil {
		t.Fatal(err)
	}
	if err := f.Fill(fs, &cli.Env{Environ: environ}); err != nil {
		return f, err
	}
	return f, f.Unusable() // as a command that connects
}

// fillCase changes the defaults as the arguments, the environment and the file say.
type fillCase struct {
	args, environ []string
	want          func(f *settings.Flags)
}

func (tc fillCase) check(t *testing.T) {
	defaults, err := fill(t, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := defaults
	tc.want(&want)
	got, err := fill(t, tc.args, tc.environ)
	if diff := cmp.Diff(want, got, cmpopts.IgnoreUnexported(settings.Flags{}, settings.ConnectionSettings{}), cmpopts.IgnoreFields(settings.Flags{}, "File")); err != nil || diff != "" {
		t.Errorf("error %v, flags (-want +got):\n%s", err, diff)
	}
}

// Flags beat variables, and variables beat the file.
func TestFill(t *testing.T) {
	path := writeConfig(t, file)
	for name, tc := range map[string]fillCase{
		"nothing given leaves the defaults": {nil, nil, func(*settings.Flags) {}},
		"etcdctl's variable counts": {nil, []string{"ETCDCTL_ENDPOINTS=a:1, b:2"}, func(f *settings.Flags) {
			f.Conn.Endpoints = []string{"a:1", "b:2"}
		}},
		"etcdkit's variable beats etcdctl's": {nil, []string{"ETCDKIT_ENDPOINTS=a:1", "ETCDCTL_ENDPOINTS=b:2"}, func(f *settings.Flags) {
			f.Conn.Endpoints = []string{"a:1"}
		}},
		"a flag beats its variable": {[]string{"--endpoints=c:3"}, []string{"ETCDKIT_ENDPOINTS=a:1", "ETCDCTL_API=3"}, func(f *settings.Flags) {
			f.Conn.Endpoints = []string{"c:3"}
		}},
		"an empty variable is none": {nil, []string{"ETCDKIT_CACERT="}, func(*settings.Flags) {}},
		"what widens an effect has no variable": {
			nil,
			[]string{"ETCDKIT_YES=true", "ETCDKIT_FORCE=true", "ETCDKIT_EXPECT_CLUSTER_ID=1"},
			func(*settings.Flags) {},
		},
		"the file's own context is used": {[]string{"--config", path}, nil, func(f *settings.Flags) {
			f.ConfigFile = path
			f.Conn.Endpoints, f.Conn.TLS.CACert = []string{"https://lab-1:2379", "https://lab-2:2379"}, "/lab/ca.crt"
		}},
		"another context, with dots in its name": {
			[]string{"--context", "prod.example.com"},
			[]string{"ETCDKIT_CONFIG=" + path},
			func(f *settings.Flags) {
				f.ConfigFile, f.Context = path, "prod.example.com"
				f.Conn.Endpoints, f.CommandTimeout = []string{"https://prod:2379"}, 30*time.Second
				f.Conn.Auth.User, f.PasswordFile = "ops", "/run/secrets/etcd"
			},
		},
		"a variable beats the file": {[]string{"--config", path}, []string{"ETCDCTL_DIAL_TIMEOUT=9s"}, func(f *settings.Flags) {
			f.ConfigFile, f.Conn.DialTimeout = path, 9*time.Second
			f.Conn.Endpoints, f.Conn.TLS.CACert = []string{"https://lab-1:2379", "https://lab-2:2379"}, "/lab/ca.crt"
		}},
		"a typed flag beats the context": {[]string{"--config", path, "--context=lab", "--endpoints=https://lab-3:2379"}, nil, func(f *settings.Flags) {
			f.ConfigFile, f.Context = path, "lab"
			f.Conn.Endpoints, f.Conn.TLS.CACert = []string{"https://lab-3:2379"}, "/lab/ca.crt"
		}},
	} {
		t.Run(name, tc.check)
	}
}

// A variable must not mix two clusters.
func TestWhichVariablesCountBesideAContext(t *testing.T) {
	path := writeConfig(t, file)
	for name, tc := range map[string]fillCase{
		"a typed context beats the variables that name a cluster": {
			[]string{"--config", path, "--context=lab"},
			[]string{
				"ETCDCTL_ENDPOINTS=https://other:2379", "ETCDKIT_CACERT=/other/ca.crt", "ETCDKIT_USER=root:x", "ETCDCTL_DIAL_TIMEOUT=9s",
				"ETCDKIT_RESOLVE=lab-1:2379=other:2379", "ETCDCTL_INSECURE_SKIP_TLS_VERIFY=true",
			},
			func(f *settings.Flags) {
				f.ConfigFile, f.Context, f.Conn.DialTimeout = path, "lab", 9*time.Second
				f.Conn.Endpoints, f.Conn.TLS.CACert = []string{"https://lab-1:2379", "https://lab-2:2379"}, "/lab/ca.crt"
			},
		},
		"a variable may pick from the context's endpoints": {[]string{"--config", path}, []string{"ETCDKIT_ENDPOINTS=https://lab-2:2379"}, func(f *settings.Flags) {
			f.ConfigFile = path
			f.Conn.Endpoints, f.Conn.TLS.CACert = []string{"https://lab-2:2379"}, "/lab/ca.crt"
		}},
		"one variable selects a context, another one its endpoint": {
			[]string{"--config", writeConfigAt(t, path+".pick", "contexts: {a: {endpoints: [a:1, a:2]}}")},
			[]string{"ETCDKIT_CONTEXT=a", "ETCDCTL_ENDPOINTS=a:2"},
			func(f *settings.Flags) {
				f.ConfigFile, f.Context, f.Conn.Endpoints = path+".pick", "a", []string{"a:2"}
			},
		},
		"variables alone make no mixture": {
			[]string{"--config", writeConfigAt(t, path+".one", "context: a\ncontexts: {a: {endpoints: [a:1]}}")},
			[]string{"ETCDKIT_ENDPOINTS=b:1", "ETCDKIT_CACERT=/b"},
			func(f *settings.Flags) {
				f.ConfigFile, f.Conn.Endpoints, f.Conn.TLS.CACert = path+".one", []string{"b:1"}, "/b"
			},
		},
	} {
		t.Run(name, tc.check)
	}
}

// A password belongs to the user beside it.
func TestWhichPasswordBelongsToAContext(t *testing.T) {
	path := writeConfig(t, file)
	for name, tc := range map[string]fillCase{
		"no variable replaces the context's password": {
			[]string{"--config", writeConfigAt(t, path+".own", "contexts: {a: {endpoints: [a:1], user: ops, password: own}}"), "--context=a"},
			[]string{"ETCDKIT_PASSWORD=p"},
			func(f *settings.Flags) {
				f.ConfigFile, f.Context, f.Conn.Endpoints = path+".own", "a", []string{"a:1"}
				f.Conn.Auth.User, f.Conn.Auth.Password = "ops", "own"
			},
		},
		"no variable replaces the password beside the context's user": {
			[]string{"--config", writeConfigAt(t, path+".beside", "contexts: {a: {endpoints: [a:1], user: 'ops:own'}}"), "--context=a"},
			[]string{"ETCDKIT_PASSWORD=p"},
			func(f *settings.Flags) {
				f.ConfigFile, f.Context, f.Conn.Endpoints = path+".beside", "a", []string{"a:1"}
				f.Conn.Auth.User, f.Conn.Auth.Password = "ops:own", ""
			},
		},
		"a variable may hold the password of the context's user": {
			[]string{"--config", writeConfigAt(t, path+".user", "contexts: {a: {endpoints: [a:1], user: ops}}"), "--context=a"},
			[]string{"ETCDKIT_PASSWORD=p"},
			func(f *settings.Flags) {
				f.ConfigFile, f.Context, f.Conn.Endpoints = path+".user", "a", []string{"a:1"}
				f.Conn.Auth.User, f.Conn.Auth.Password = "ops", "p"
			},
		},
	} {
		t.Run(name, tc.check)
	}
}

// A password in a variable belongs to the cluster that the other variables name.
func TestThePasswordOfOtherVariablesStaysWithThem(t *testing.T) {
	path := writeConfig(t, "contexts: {a: {endpoints: 'a:1,a:2', user: ops}, b: {endpoints: [b:1]}}")
	for variable, want := range map[string]string{
		"ETCDCTL_ENDPOINTS=b:1": "", "ETCDCTL_USER=root": "", "ETCDKIT_CONTEXT=b": "", "ETCDCTL_DISCOVERY_SRV=b": "",
		"ETCDCTL_ENDPOINTS=a:2": "p", "ETCDCTL_USER=ops": "p", "ETCDKIT_CONTEXT=a,b": "p",
	} {
		f, err := fill(t, []string{"--config", path, "--context=a"}, []string{"ETCDCTL_PASSWORD=p", variable})
		if err != nil || f.Conn.Auth.Password != want {
			t.Errorf("%s: password %q, %v; want %q", variable, f.Conn.Auth.Password, err, want)
		}
	}
}

func TestVariablesThatEqualTheContextAreNoMixture(t *testing.T) {
	secret := writeConfigAt(t, filepath.Join(t.TempDir(), "password"), "p\n")
	relative, _ := filepath.Abs("ca.crt")
	for _, tc := range []struct {
		context, variables string
		isMixture          bool
	}{
		{"user: root, password: 'env:ETCDCTL_PASSWORD'", "ETCDCTL_USER=root ETCDCTL_PASSWORD=p", false},
		{"user: root, password: 'env:ETCDCTL_PASSWORD'", "ETCDCTL_USER=app ETCDCTL_PASSWORD=p", true},
		{"user: root, password-file: " + secret, "ETCDKIT_PASSWORD=p", false},
		{"user: root, password-file: " + secret, "ETCDKIT_PASSWORD=other", true},
		{"user: root, password-file: " + secret, "ETCDKIT_PASSWORD=new ETCDCTL_ENDPOINTS=a:1", false},
		{"user: root, password-file: " + secret, "ETCDKIT_PASSWORD=p ETCDCTL_USER=root ETCDCTL_ENDPOINTS=b:1", true},
		{"user: root, password: 'file:" + secret + "'", "ETCDCTL_USER=root:p", false},
		{"user: root, password: 'file:" + secret + "'", "ETCDCTL_USER=root:other", true},
		{"user: root, password: 'env:UNSET'", "ETCDKIT_PASSWORD=p", true},
		{"auth-jwt-token: 'file:" + secret + "'", "ETCDCTL_AUTH_JWT_TOKEN=p", false},
		{"cacert: " + relative, "ETCDCTL_CACERT=ca.crt ETCDCTL_INSECURE_SKIP_TLS_VERIFY=0", false},
		{"cacert: " + relative + ", user: root", "ETCDCTL_CACERT=other.crt ETCDCTL_ENDPOINTS=a:1", true},
	} {
		path := writeConfig(t, "context: a\ncontexts: {a: {endpoints: [a:1], "+tc.context+"}}")
		if _, err := fill(t, []string{"--config", path}, strings.Fields(tc.variables)); (err != nil) != tc.isMixture {
			t.Errorf("%s beside {%s}: got %v, want a refusal: %v", tc.variables, tc.context, err, tc.isMixture)
		}
	}
}

func TestAContextWithoutALoginGetsThatOfItsEndpoints(t *testing.T) {
	path := writeConfig(t, "contexts: {a: {endpoints: [a:1]}, b: {endpoints: [b:1]}}")
	for flags, want := range map[string]string{"--context=a": "root:p", "--context=b": "", "--context=a --endpoints=b:1": ""} {
		f, err := fill(t, append(strings.Fields(flags), "--config", path), []string{"ETCDCTL_ENDPOINTS=a:1", "ETCDCTL_USER=root:p"})
		if err != nil || f.Conn.Auth.User != want {
			t.Errorf("%s: user %q, %v; want %q", flags, f.Conn.Auth.User, err, want)
		}
	}
}

func TestFillRefuses(t *testing.T) {
	for name, tc := range map[string]struct {
		args, environ []string
		want, hint    string
	}{
		"a variable that is not a value of its flag": {nil, []string{"ETCDKIT_DIAL_TIMEOUT=soon"}, "variable ETCDKIT_DIAL_TIMEOUT", "--dial-timeout"},
		"a file that is not there":                   {[]string{"--config=/nonexistent.yaml"}, nil, "/nonexistent.yaml", ""},
		"a directory":                                {[]string{"--config=" + t.TempDir()}, nil, "not a regular file", ""},
		"a device that never ends":                   {[]string{"--config=/dev/zero"}, nil, "not a regular file", ""},
		"a file of a film's size":                    {[]string{"--config=" + writeConfig(t, strings.Repeat("# a\n", 1<<19))}, nil, "the file is larger than 1048576 bytes", ""},
		"a context that does not exist":              {[]string{"--context=x", "--config=" + writeConfig(t, file)}, nil, `context "x" is not in`, "lab"},
		"a context without a file":                   {[]string{"--context=x"}, []string{"HOME=/nonexistent"}, "no configuration file", "--config"},
		"an endpoint of one cluster and the certificate of another": {
			[]string{"--config=" + writeConfig(t, file)},
			[]string{"ETCDCTL_ENDPOINTS=https://other:2379"},
			"refusing to mix settings of two clusters: ETCDCTL_ENDPOINTS", "--context lab",
		},
		"a certificate of another cluster": {
			[]string{"--config=" + writeConfig(t, file)},
			[]string{"ETCDKIT_CACERT=/other"},
			"refusing to mix settings of two clusters: ETCDKIT_CACERT", "unset ETCDKIT_CACERT",
		},
		"a tunnel to another cluster": {
			[]string{"--config=" + writeConfig(t, file)},
			[]string{"ETCDKIT_RESOLVE=lab-1:2379=127.0.0.1:1"},
			"refusing to mix settings of two clusters: ETCDKIT_RESOLVE", "unset ETCDKIT_RESOLVE",
		},
		"variables that select two clusters": {
			[]string{"--config=" + writeConfig(t, "contexts: {a: {endpoints: [a:1]}}")},
			[]string{"ETCDKIT_CONTEXT=a", "ETCDCTL_ENDPOINTS=b:1"},
			"ETCDKIT_CONTEXT selects context a of", "--context a",
		},
		"no verification, as another cluster needed it": {
			[]string{"--config=" + writeConfig(t, file)},
			[]string{"ETCDCTL_INSECURE_SKIP_TLS_VERIFY=true"},
			"refusing to mix settings of two clusters: ETCDCTL_INSECURE_SKIP_TLS_VERIFY", "unset ETCDCTL_INSECURE_SKIP_TLS_VERIFY",
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := fill(t, tc.args, tc.environ)
			if err == nil || !strings.Contains(err.Error(), tc.want) || !strings.Contains(hint.Of(err), tc.hint) {
				t.Errorf("got %v with hint %q; want %q with hint %q", err, hint.Of(err), tc.want, tc.hint)
			}
		})
	}
}

// What is not understood is refused, with its line: a setting that is dropped
// leads to another cluster.
func TestTheFileIsReadStrictly(t *testing.T) {
	for name, tc := range map[string]struct{ text, want, hint string }{
		"not YAML":                            {"contexts:\n  a: [", "line 2: not valid YAML: did not find expected node content", ""},
		"a password that is an alias":         {"contexts: {a: {password: *hunter2}}", ": a value that begins with * names an unknown anchor; put the value in quotes", ""},
		"not a mapping":                       {"- a", "line 1: the file: want a mapping of names to values, got a list", ""},
		"an unknown key":                      {"\ncontex: a", `line 2: unknown key "contex"`, "did you mean context?"},
		"a second document":                   {"context: a\n---\ncontext: b", "line 2: the file contains a second YAML document", ""},
		"a key twice":                         {"context: a\ncontext: b", `line 2: duplicate key, already defined at line 1`, ""},
		"a context that is a text":            {"contexts:\n  prod: https://10.0.0.1:2379", "line 2: context prod: want a mapping of names to values, got a single value", ""},
		"contexts in a list":                  {"contexts:\n- a", "line 2: contexts: want a mapping of names to values, got a list", ""},
		"a context of nothing":                {"contexts:\n  a:", "line 2: context a: want a mapping of names to values, got nothing", ""},
		"an empty context":                    {"contexts:\n  a: {}", "line 2: context a has no endpoints", "endpoints: ["},
		"a context without a name":            {"contexts:\n  '': {endpoints: [b]}", "line 2: a context has an empty name", ""},
		"a switch that is neither on nor off": {"contexts: {a: {endpoints: b, debug: maybe}}", `context a: debug: invalid value "maybe": want true or false`, ""},
		"a context without endpoints":         {"contexts:\n  a:\n    cacert: /ca", "context a has no endpoints", "endpoints: ["},
		"endpoints of nothing":                {"contexts:\n  a:\n    endpoints:", "line 3: context a: endpoints has no value", ""},
		"an empty list of endpoints":          {"contexts:\n  a:\n    endpoints: []", "line 3: context a: endpoints is an empty list", ""},
		"an empty endpoint":                   {"contexts:\n  a:\n    endpoints: [b, '']", "line 3: context a: endpoints has no value", ""},
		"an empty endpoint between commas":    {"contexts:\n  a:\n    endpoints: 'b,,c'", "line 3: context a: endpoints: the list contains an empty item", ""},
		"an endpoint that is a list":          {"contexts:\n  a:\n    endpoints: [[b]]", "line 3: context a: endpoints: want one value, got a list", ""},
		"words joined otherwise":              {"contexts: {a: {endpoints: b, dial_timeout: 3s}}", `line 1: context a: unknown setting "dial_timeout"`, "did you mean dial-timeout?"},
		"a setting that is like none":         {"contexts: {a: {endpoints: b, banana: red}}", `unknown setting "banana"`, "names of the connection flags"},
		"a setting that is almost one":        {"contexts: {a: {endpoint: b}}", `unknown setting "endpoint"`, "endpoints"},
		"a setting that widens an effect":     {"contexts: {a: {endpoints: b, yes: true}}", `unknown setting "yes"`, ""},
		"a value that is not a duration":      {"contexts: {a: {endpoints: b, dial-timeout: soon}}", "line 1: context a: dial-timeout: ", ""},
		"a list where one value belongs":      {"contexts: {a: {endpoints: b, cacert: [b, c]}}", "context a: cacert: want one value, got a list", ""},
		"a repository in a text":              {"repositories: {main: 's3://b/'}", "line 1: repository main: want a mapping of names to values, got a single value", ""},
		"a repository without url":            {"repositories:\n  main: {region: a}", "line 2: repository main has no url", ""},
		"a repository with an unknown key":    {"repositories: {main: {url: 's3://b/', endpont: x}}", `repository main: unknown key "endpont"`, "did you mean endpoint?"},
		"a repository's key in two cases":     {"repositories: {main: {url: 's3://b/', keepLast: 2, keeplast: 3}}", `repository main: "keepLast" and "keeplast" are the same key`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := fill(t, []string{"--config=" + writeConfig(t, tc.text)}, nil)
			if err == nil || !strings.Contains(err.Error(), tc.want) || !strings.Contains(err.Error(), "configuration file /") || !strings.Contains(hint.Of(err), tc.hint) {
				t.Errorf("got %v with hint %q; want %q with hint %q", err, hint.Of(err), tc.want, tc.hint)
			}
		})
	}
}

func TestNamesOfContextsKeepTheirCase(t *testing.T) {
	path := writeConfig(t, "contexts: {prod: {endpoints: [small:1]}, Prod: {endpoints: [large:1]}}")
	for name, want := range map[string]string{"prod": "small:1", "Prod": "large:1"} {
		f, err := fill(t, []string{"--config", path, "--context", name}, nil)
		if err != nil || f.Conn.Endpoints[0] != want {
			t.Errorf("context %s: got %v, %v; want %s", name, f.Conn.Endpoints, err, want)
		}
	}
}

func TestAnchorsAndMergesWork(t *testing.T) {
	path := writeConfig(t, "context: b\ncontexts:\n  a: &a {endpoints: [a:1], cacert: /ca}\n  b:\n    <<: *a\n    endpoints: [b:1]")
	f, err := fill(t, []string{"--config", path}, nil)
	if err != nil || f.Conn.Endpoints[0] != "b:1" || f.Conn.TLS.CACert != "/ca" {
		t.Errorf("got %v, %q, %v", f.Conn.Endpoints, f.Conn.TLS.CACert, err)
	}
}

func TestSRVDiscoveryOfNoDomainNamesIt(t *testing.T) {
	f, err := fill(t, []string{"--discovery-srv=nosuch.invalid"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err = f.Connection(&cli.Env{}); err == nil || !strings.Contains(err.Error(), "nosuch.invalid") {
		t.Errorf("got %v, want an error that names the domain", err)
	}
}

func TestDiscoveryMixesOnlyOnRequest(t *testing.T) {
	const pki = "/etc/kubernetes/pki/etcd/"
	for name, tc := range map[string]struct {
		args     []string
		environ  []string
		endpoint string
		cert     string
		note     string
	}{
		"nothing is given":                 {nil, nil, "https://127.0.0.1:2379", pki + "healthcheck-client.crt", "found kubeadm on this node"},
		"a layout is asked for":            {[]string{"--discover", "kubeadm"}, nil, "https://127.0.0.1:2379", pki + "healthcheck-client.crt", "found kubeadm"},
		"an endpoint is given":             {[]string{"--endpoints", "a:1"}, nil, "a:1", "", ""},
		"another member":                   {[]string{"--discover", "kubeadm", "--endpoints", "a:1"}, nil, "a:1", pki + "healthcheck-client.crt", ""},
		"another member, own certificates": {[]string{"--discover", "kubeadm", "--endpoints", "a:1", "--cacert", "x"}, nil, "a:1", "", ""},
		"a variable lends no certificates": {[]string{"--endpoints", "a:1"}, []string{"ETCDKIT_DISCOVER=kubeadm"}, "a:1", "", ""},
		"a variable names one":             {nil, []string{"ETCDCTL_ENDPOINTS=a:1"}, "a:1", "", ""},
		"a certificate is given":           {[]string{"--cacert", "x"}, nil, "127.0.0.1:2379", "", ""},
		"it is turned off":                 {[]string{"--discover", "none"}, nil, "127.0.0.1:2379", "", ""},
		"it is turned off by default":      {nil, []string{"ETCDKIT_DISCOVER=none"}, "127.0.0.1:2379", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := settings.Flags{Root: kubeadmNode(t)}
			fs := pflag.NewFlagSet("", pflag.ContinueOnError)
			f.Bind(fs, cli.Native)
			if err := fs.Parse(tc.args); err != nil {
				t.Fatal(err)
			}
			var stderr strings.Builder
			env := &cli.Env{Err: &stderr, Environ: append(tc.environ, "HOME="+t.TempDir())}
			if err := f.Fill(fs, env); err != nil {
				t.Fatal(err)
			}
			c, err := f.Connection(env)
			if err != nil || c.Endpoints[0] != tc.endpoint || c.TLS.Cert != f.Root.Path(tc.cert) || !strings.Contains(f.Discovery, tc.note) || (tc.note == "") != (f.Discovery == "") || stderr.Len() > 0 {
				t.Errorf("endpoint %s with %q, %v, note %q, printed %q; want %s with %q, %q", c.Endpoints[0], c.TLS.Cert, err, f.Discovery, stderr.String(), tc.endpoint, tc.cert, tc.note)
			}
		})
	}
}
