package ctl

import (
	"context"
	"errors"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

const electHelp = `Takes part in an election. Once elected, it prints the proposal and leads until
a signal ends it. With --listen, it only prints the current leader, and each
later leader.

  etcdkit elect master "$HOSTNAME"
  etcdkit elect master --listen

EOF on standard input is ignored.

Exit codes: 1 failed, or leadership was lost; 2 wrong usage; 129, 130, 131, 143
resigned after a signal.`

func newElectCmd(t *tree) *cobra.Command {
	var listen bool
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgText, app.ArgText),
		Use:         "elect <election-name> [proposal]",
		Short:       "Take part in a leader election, or observe it",
		Long:        t.details(electHelp),
		GroupID:     groupConcurrency,
		RunE:        t.run(func(ctx context.Context, args []string) error { return runElect(ctx, t, args, listen) }),
	}
	cmd.Flags().BoolVarP(&listen, "listen", "l", false, "only print the current leader and each later one")
	return t.offer(cmd, output.Fields, output.Protobuf)
}

func runElect(ctx context.Context, t *tree, args []string, listen bool) error {
	if len(args) != 1 && len(args) != 2 {
		return badArgs("elect takes one election name argument and an optional proposal argument")
	}
	var wrong error
	switch {
	case len(args) == 1 && !listen:
		wrong = reworded(badArgs("no proposal argument but -l not set"),
			"missing argument: want a proposal, or --listen to observe the election")
	case len(args) == 2 && listen:
		wrong = reworded(badArgs("proposal given but -l is set"), "--listen cannot be used with a proposal")
	}
	if wrong != nil {
		if t.upstream() { // which connects before it checks the arguments
			if client, err := t.client(ctx); err != nil {
				return err
			} else if err := client.Close(); err != nil {
				return err
			}
		}
		return wrong
	}
	return t.inSession(ctx, electTTL, func(ctx context.Context, client *clientv3.Client, s *concurrency.Session) error {
		e := concurrency.NewElection(s, args[0])
		if listen {
			return t.observe(ctx, e)
		}
		return t.campaign(ctx, client, s, e, args[1])
	})
}

func (t *tree) observe(ctx context.Context, e *concurrency.Election) error {
	for resp := range e.Observe(ctx) {
		if err := t.printHolder(resp); err != nil {
			return err
		}
	}
	if ctx.Err() == nil {
		if t.upstream() {
			return errors.New("elect: observer lost")
		}
		return hint.With(errors.New("the election can no longer be observed"),
			"check that the user may read the keys of the election, and that the cluster is healthy")
	}
	return t.ended(ctx)
}

func (t *tree) campaign(ctx context.Context, client *clientv3.Client, s *concurrency.Session, e *concurrency.Election, proposal string) error {
	err := t.await(ctx, client, "the current leader to resign", func(ctx context.Context) error { return e.Campaign(ctx, proposal) })
	if err != nil {
		return t.awaitError(ctx, err)
	}
	resp, err := client.Get(ctx, e.Key())
	if err == nil {
		err = t.printHolder(resp)
	}
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		if err := t.release(ctx, e.Resign); err != nil {
			return err
		}
		return t.ended(ctx)
	case <-s.Done():
		return errors.New("elect: session expired")
	}
}
