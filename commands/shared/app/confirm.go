package app

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Confirm asks the user before an action that cannot be undone. It returns nil for
// yes. --yes answers yes; without it and without a terminal the answer is no.
func (a *App) Confirm(question string) error {
	if a.Global.Yes {
		return nil
	}
	if a.changesCluster {
		a.NoteDiscovery()
	}
	if name := a.Global.ContextInUse(); name != "" && (!a.Global.ActsOnNode || a.Global.Typed("context")) {
		question = fmt.Sprintf("context %s: %s", name, question)
	}
	question = output.PrintableLines(question)
	yes, err := a.Ask(wrapQuestion(question, a.ErrWidth))
	switch {
	case errors.Is(err, cli.ErrNoTerminal):
		return Unconfirmed(question)
	case err != nil:
		return cli.Guard(err)
	case !yes:
		return cli.Guard(errors.New("not confirmed, nothing was changed"))
	}
	return nil
}

// wrapQuestion breaks a question between words, and leaves room for the answer. A width of 0 means unknown.
func wrapQuestion(question string, width int) string {
	var wrapped strings.Builder
	screen := output.Screen(&wrapped, max(0, width-len(" [y/N] yes")))
	for line := range strings.SplitSeq(question, "\n") {
		output.Text(screen, 0, line)
	}
	return strings.TrimSuffix(wrapped.String(), "\n")
}

// Unconfirmed returns the error for a question that nobody can answer.
func Unconfirmed(question string) error {
	return cli.Guard(hint.With(fmt.Errorf("requires --yes: %s", strings.TrimSuffix(question, "?")), "check the command, then add --yes"))
}

// RefuseExpectedCluster refuses a typed --expect-cluster-id for a command that deletes or restores backups.
// Such a command works without a running cluster, so the flag would protect nothing.
func (a *App) RefuseExpectedCluster() error {
	if !a.Global.Typed("expect-cluster-id") {
		return nil
	}
	return cli.Usage(hint.With(errors.New("--expect-cluster-id checks a running cluster, not backups"),
		"omit the flag, and write REPO/CLUSTERID/ to use only the backups of one cluster"))
}

// checkClusterID compares the cluster's id with --expect-cluster-id.
func (a *App) checkClusterID(ctx context.Context, client *clientv3.Client) error {
	want := a.Global.ExpectClusterID
	if want == "" {
		return nil
	}
	id, err := strconv.ParseUint(strings.TrimPrefix(want, "0x"), 16, 64)
	if err != nil {
		return cli.Usagef("invalid --expect-cluster-id %q: want up to 16 hexadecimal digits", want)
	}
	got, err := a.clusterID(ctx, client)
	if err != nil {
		return err
	}
	if got != id {
		return cli.Guard(hint.With(&ask.UnexpectedClusterError{Got: got, Want: id},
			"check --endpoints, the environment variables and the context"))
	}
	return nil
}

// AskClusterID connects to the cluster and returns its ID.
func (a *App) AskClusterID(ctx context.Context) (uint64, error) {
	client, err := a.Client(ctx)
	if err != nil {
		return 0, err
	}
	defer func() { _ = client.Close() }()
	return a.clusterID(ctx, client)
}

// clusterID returns the cluster's ID. Each endpoint has its own deadline, so a silent
// one does not block the others.
func (a *App) clusterID(ctx context.Context, client *clientv3.Client) (uint64, error) {
	reading, cancel := a.Timeout(ctx)
	defer cancel()
	// Serializable reads also work without quorum.
	resp, err := client.Get(reading, "\x00", clientv3.WithSerializable(), clientv3.WithCountOnly())
	if err == nil {
		return resp.Header.ClusterId, nil
	}
	for _, ep := range client.Endpoints() {
		asking, cancel := a.Timeout(ctx)
		status, statusErr := client.Status(asking, ep)
		cancel()
		if statusErr == nil {
			return status.Header.ClusterId, nil
		}
	}
	return 0, fmt.Errorf("get the cluster ID: %w", err)
}
