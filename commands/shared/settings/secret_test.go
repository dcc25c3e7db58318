package settings_test

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

func TestASecretIsNotInTheError(t *testing.T) {
	path := writeConfig(t, "context: a\ncontexts: {a: {endpoints: b, password: [hunter2, hunter3]}}")
	_, err := fill(t, []string{"--config", path}, nil)
	if err == nil || strings.Contains(err.Error(), "hunter") {
		t.Errorf("got %v, want an error without the password", err)
	}
}

func TestASecretInTheFileMayBeAReference(t *testing.T) {
	secret := writeConfig(t, "from-file\n")
	for name, tc := range map[string]struct {
		password, want, wantErr string
	}{
		"a file":               {"file:" + secret, "from-file", ""},
		"a variable":           {"env:ETCD_PASSWORD", "from-variable", ""},
		"the secret itself":    {"plain", "plain", ""},
		"a file that is gone":  {"file:/nonexistent", "", "/nonexistent"},
		"a variable not there": {"env:NOSUCH", "", "variable NOSUCH is not set"},
	} {
		t.Run(name, func(t *testing.T) {
			path := writeConfig(t, "context: a\ncontexts: {a: {endpoints: b, user: root, password: '"+tc.password+"'}}")
			f, err := fill(t, []string{"--config", path}, []string{"ETCD_PASSWORD=from-variable"})
			if tc.wantErr != "" {
				if err == nil || !strings.Contains(err.Error(), tc.wantErr) {
					t.Errorf("got %v, want %q", err, tc.wantErr)
				}
				return
			}
			if err != nil || f.Conn.Auth.Password != tc.want {
				t.Errorf("got %q, %v; want %q", f.Conn.Auth.Password, err, tc.want)
			}
		})
	}
}

func TestSettingsSayWhereAValueCameFromAndHideSecrets(t *testing.T) {
	path := writeConfig(t, "context: a\ncontexts: {a: {endpoints: b, cacert: /ca, password: hunter2}}")
	var f settings.Flags
	fs := pflag.NewFlagSet("test", pflag.ContinueOnError)
	f.Bind(fs, cli.Native)
	if err := fs.Parse([]string{"--config", path, "--context=a", "--endpoints=a:1", "--user=root:hunter3", "--password=hunter4"}); err != nil {
		t.Fatal(err)
	}
	if err := f.Fill(fs, &cli.Env{Environ: []string{"ETCDCTL_KEEPALIVE_TIME=7s"}}); err != nil {
		t.Fatal(err)
	}
	got := map[string]settings.Setting{}
	for _, s := range f.Settings(fs) {
		got[s.Name] = s
		if strings.Contains(s.Value, "hunter") {
			t.Errorf("%s shows a secret", s.Name)
		}
	}
	for name, want := range map[string]settings.Setting{
		"endpoints":      {Name: "endpoints", Value: "[a:1]", Source: "flag"},
		"keepalive-time": {Name: "keepalive-time", Value: "7s", Source: "variable ETCDCTL_KEEPALIVE_TIME"},
		"cacert":         {Name: "cacert", Value: "/ca", Source: "configuration file"},
		"dial-timeout":   {Name: "dial-timeout", Value: "2s", Source: "default"},
		"password":       {Name: "password", Value: "<redacted>", Source: "flag"},
		"user":           {Name: "user", Value: "root:<redacted>", Source: "flag"},
	} {
		if got[name] != want {
			t.Errorf("%s: got %+v, want %+v", name, got[name], want)
		}
	}
	if _, ok := got["yes"]; ok {
		t.Error("--yes is no setting: only the command line may give it")
	}
}

func TestAuth(t *testing.T) {
	passwordFile := writeConfig(t, "from-file\n")
	for name, tc := range map[string]struct {
		args []string
		want etcd.Auth
	}{
		"nobody":                        {nil, etcd.Auth{}},
		"a user with the password":      {[]string{"--user=root:a:b"}, etcd.Auth{User: "root", Password: "a:b"}},
		"the password apart":            {[]string{"--user=root", "--password=x"}, etcd.Auth{User: "root", Password: "x"}},
		"the password in a file":        {[]string{"--user=root", "--password-file=" + passwordFile}, etcd.Auth{User: "root", Password: "from-file"}},
		"a token wins over a user":      {[]string{"--user=root:x", "--auth-jwt-token=t"}, etcd.Auth{Token: "t"}},
		"a password without its user":   {[]string{"--password=x"}, etcd.Auth{}},
		"a file beats the command line": {[]string{"--user=root", "--password=x", "--password-file=" + passwordFile}, etcd.Auth{User: "root", Password: "from-file"}},
	} {
		t.Run(name, func(t *testing.T) {
			f, err := fill(t, tc.args, nil)
			if err != nil {
				t.Fatal(err)
			}
			conn, err := f.Connection(&cli.Env{Err: io.Discard}) // it may warn of an etcd that runs on this machine
			if err != nil || conn.Auth != tc.want {
				t.Errorf("got %+v, %v; want %+v", conn.Auth, err, tc.want)
			}
		})
	}
}

func TestWithoutATerminalAMissingPasswordIsAnError(t *testing.T) {
	f, err := fill(t, []string{"--user=root"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Connection(&cli.Env{TTY: func() (cli.Terminal, error) { return nil, cli.ErrNoTerminal }})
	if err == nil || !strings.Contains(hint.Of(err), "--password-file") {
		t.Errorf("got %v with hint %q, want an error that names --password-file", err, hint.Of(err))
	}
}
