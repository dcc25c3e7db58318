package top

import (
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/top/screen"
)

// RunnerOf returns what runs a command inside top, with all its guards. It uses the configuration and the login of a, so
// that it reaches the cluster on the screen.
func RunnerOf(a *app.App) (screen.Run, error) {
	conn, err := a.Connection()
	if err != nil {
		return nil, err
	}
	outer := *a.Env // a later context of top changes a.Environ
	return func(ctx context.Context, args []string, clusterID string, terminal cli.Terminal, columns int) int {
		env := cli.Unattended(&outer, terminal, terminal)
		env.GCPercent, env.LowerPriority = nil, nil // they would outlast the command
		env.TTY = func() (cli.Terminal, error) { return terminal, nil }
		env.Live, env.InTTY, env.OutTTY, env.OneTTY, env.Width, env.ErrWidth = true, true, true, true, columns, columns
		inner := app.New("etcdkit", cli.Native, env)
		inner.Global.Inherit(&a.Global, conn.Auth)
		line := slices.Concat([]string{"--expect-cluster-id=" + clusterID}, args)
		return a.RunWith(ctx, inner, line)
	}, nil
}
