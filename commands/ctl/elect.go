package ctl

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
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
			return t.observe(ctx, client, e, args[0])
		}
		return t.campaign(ctx, client, s, e, args[1])
	})
}

// observe prints each leader. Observe ends without a reason, also when its member restarts after a compaction, so a read
// decides whether to go on.
func (t *tree) observe(ctx context.Context, client *clientv3.Client, e *concurrency.Election, name string) error {
	var last int64 // the revision of the proposal that was printed last
	for {
		for resp := range e.Observe(ctx) {
			if resp.Kvs[0].ModRevision == last {
				continue
			}
			last = resp.Kvs[0].ModRevision
			if err := t.printHolder(resp); err != nil {
				return err
			}
		}
		_, err := client.Get(ctx, name+"/", clientv3.WithFirstCreate()...)
		if err != nil && ctx.Err() == nil {
			if t.upstream() {
				return errors.New("elect: observer lost")
			}
			return fmt.Errorf("observe the election: %w", err)
		}
		if sleep.For(ctx, time.Second) != nil {
			return t.ended(ctx)
		}
	}
}

func (t *tree) campaign(ctx context.Context, client *clientv3.Client, s *concurrency.Session, e *concurrency.Election, proposal string) error {
	err := t.await(ctx, client, "the current leader to resign", func(ctx context.Context) error {
		return despiteCompaction(ctx, func(ctx context.Context) error { return e.Campaign(ctx, proposal) })
	})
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
