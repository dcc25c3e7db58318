package secrets

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestSecretsThatDoNotFitTheQuotaTwiceAreRefused(t *testing.T) {
	t.Parallel()
	c := etcdtest.Start(t, embedded.Options{Configure: func(_ int, cfg *embed.Config) { cfg.QuotaBackendBytes = 16 << 20 }})
	client := etcdtest.Client(t, c.Endpoints()...)
	check := func(flags ...string) error {
		a := app.New("etcdkit", cli.Native, &cli.Env{Out: io.Discard, Err: io.Discard, Now: time.Now, Machine: machinetest.New(t)})
		fs := pflag.NewFlagSet("", pflag.ContinueOnError)
		a.Global.Bind(fs, cli.Native)
		if err := errors.Join(fs.Parse(append(flags, "--config=none", "--command-timeout=2m", "--endpoints="+c.Endpoints()[0])), a.Global.Fill(fs, a.Env)); err != nil {
			t.Fatal(err)
		}
		return checkQuota(t.Context(), a, distro.Node{}, "")
	}
	etcdtest.Fill(t, client, "/registry/secrets/a/", 500, 8000)
	if err := check(); err != nil {
		t.Errorf("at a quarter of the quota: %v", err)
	}
	etcdtest.Fill(t, client, "/registry/secrets/b/", 900, 8000)
	etcdtest.Until(t, "a commit", func(ctx context.Context) bool {
		status, err := client.Status(ctx, c.Endpoints()[0])
		return err == nil && status.DbSizeInUse > 11_000_000
	})
	if err := check("--force"); !errors.Is(err, cli.ErrGuard) {
		t.Errorf("at 70%% of the quota: got %v, want a refusal", err)
	}
	if err := check("--ignore-space"); err != nil {
		t.Errorf("with --ignore-space: %v", err)
	}
}
