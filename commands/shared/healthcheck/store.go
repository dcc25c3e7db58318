package healthcheck

import (
	"cmp"
	"context"
	"io"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// storeOpener returns a function that may run beside a check. It prints and asks nothing, because the user has not named the
// repository.
func (x *Examiner) storeOpener(name string) func(context.Context, bool) (store.Store, error) {
	env := &cli.Env{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard, Environ: x.a.Environ, Now: x.a.Now, Machine: x.a.Machine}
	silent := app.New(x.a.Name, x.a.Dialect, env)
	silent.Global = x.a.Global
	flags := *cmp.Or(x.store, sources.WithoutFlags())
	located, err := flags.Locate(silent, name)
	return func(ctx context.Context, withRole bool) (store.Store, error) {
		if err != nil {
			return nil, err
		}
		located.Access.RetryFor = time.Nanosecond // no retries; 0 selects the default
		located.Access.WithoutRole = !withRole
		repo, err := located.Resolve(ctx, silent, name, sources.Repositories)
		if err != nil {
			return nil, err
		}
		return repo.Store, nil
	}
}
