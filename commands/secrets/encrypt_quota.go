package secrets

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/node/encryption"
)

// checkQuota refuses if the Secrets that lack a key do not fit the quota a second time.
func checkQuota(ctx context.Context, a *app.App, node distro.Node, key string) (err error) {
	if a.Global.IgnoreSpace {
		return nil
	}
	client, err := a.Client(ctx)
	if err != nil {
		return err
	}
	live := sources.LiveKeys(ctx, a, client)
	defer func() { err = errors.Join(err, live.Close()) }()
	load, err := encryption.RewriteLoad(ctx, live.Source, node.KeyPrefixes, key)
	if err != nil {
		return fmt.Errorf("measure the Secrets: %w", err)
	}
	if load.Bytes == 0 {
		return nil
	}
	quota, err := a.Quota(ctx)
	if err != nil {
		return err
	}
	return quota.Admit(ctx, load)
}
