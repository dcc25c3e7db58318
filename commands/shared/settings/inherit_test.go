package settings

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

func TestAnInnerCommandReadsNoSecretAgain(t *testing.T) {
	t.Parallel()
	file, secret := filepath.Join(t.TempDir(), "config.yaml"), filepath.Join(t.TempDir(), "secret")
	for path, text := range map[string]string{file: "context: a\ncontexts: {a: {endpoints: [a:1], user: u, password: 'file:" + secret + "'}}", secret: "p"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	fill := func(f *Flags, args ...string) {
		fs := pflag.NewFlagSet("", pflag.ContinueOnError)
		f.Bind(fs, cli.Native)
		if err := fs.Parse(args); err != nil {
			t.Fatal(err)
		}
		if err := f.Fill(fs, &cli.Env{}); err != nil {
			t.Fatal(err)
		}
	}
	var outer, inner Flags
	fill(&outer, "--config", file, "--yes", "--force", "--no-journal", "--command-timeout", "1m")
	if err := os.Remove(secret); err != nil {
		t.Fatal(err)
	}
	inner.Inherit(&outer, etcd.Auth{User: "u", Password: "p"})
	fill(&inner)
	c, err := inner.Connection(&cli.Env{})
	if err != nil || c.Auth.Password != "p" || c.Endpoints[0] != "a:1" || inner.Yes || inner.Force || !inner.NoJournal || inner.CommandTimeout != time.Minute {
		t.Errorf("%v, at %q, yes: %t, force: %t, no journal: %t, timeout %s", err, c.Endpoints, inner.Yes, inner.Force, inner.NoJournal, inner.CommandTimeout)
	}
}
