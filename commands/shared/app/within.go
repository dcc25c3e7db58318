package app

import (
	"context"

	"github.com/spf13/cobra"
)

// Within runs a step of cmd with the connection of a, which is not the App of that command. It explains failed connections as Run does.
func (a *App) Within(ctx context.Context, cmd *cobra.Command, step func(context.Context) error) error {
	return a.watchForKine(ctx, cmd, func(ctx context.Context) error { return a.explain(ctx, cmd, step(ctx)) })
}
