package top

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/top"
	"github.com/etcdkit/etcdkit/internal/cli"
)

// RunnerOf returns what runs a command inside top, with all its guards. It uses the configuration and the login of a, so
// that it reaches the cluster on the screen.
func RunnerOf(a *app.App) (top.Run, error) {
	conn, err := a.Connection()
	if err != nil {
		return nil, err
	}
	environ, now, root, run := a.Environ, a.Now, a.Machine, a.RunWith
	return func(ctx context.Context, args []string, clusterID string, terminal cli.Terminal, columns int) int {
		env := &cli.Env{
			In: strings.NewReader(""), Out: terminal, Err: terminal, TTY: func() (cli.Terminal, error) { return terminal, nil },
			Live: true, InTTY: true, OutTTY: true, OneTTY: true, Width: columns, ErrWidth: columns, Environ: environ, Now: now, Machine: root,
		}
		inner := app.New("etcdkit", cli.Native, env)
		inner.Global.Inherit(&a.Global, conn.Auth)
		line := slices.Concat([]string{"--expect-cluster-id=" + clusterID}, args)
		return run(ctx, inner, line)
	}, nil
}
