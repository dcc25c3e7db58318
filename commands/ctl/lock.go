package ctl

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

const lockHelp = `Waits for a named lock, then holds it while a command runs, or without a command
until a signal arrives. The environment of the command contains ETCD_LOCK_KEY
and ETCD_LOCK_REV. Its exit code becomes the exit code of "etcdkit lock".

The lock is always released at the end. If etcdkit is killed or loses the
connection to the cluster, the lock expires after --ttl seconds, and another
client can get it. In that case, the command receives SIGTERM, and the exit code
is 1.

With --wait, etcdkit gives up if another client still holds the lock after that
time, and does not run the command. A cluster that does not answer gets
--command-timeout in addition.

  etcdkit lock backup -- etcdkit snapshot save /backup/
  etcdkit lock deploy --wait 5m -- ./deploy.sh

EOF on standard input is ignored.

Exit codes: 1 failed, or the lock was lost; 2 wrong usage; 5 another client held
the lock for longer than --wait; 129, 130, 131, 143 ended by a signal. If the
command fails, its exit code is used.`

// lockOptions are the flags of lock.
type lockOptions struct {
	ttl  int
	wait time.Duration // applies only if the flag is given, because 0 means not to wait
}

func newLockCmd(t *tree) *cobra.Command {
	opts := lockOptions{ttl: 10}
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgText, app.ArgFile, app.ArgMore),
		Use:         "lock <lockname> [exec-command arg1 arg2 ...]",
		Short:       "Hold a named lock while a command runs",
		Long:        t.details(lockHelp),
		GroupID:     groupConcurrency,
		RunE:        t.run(func(ctx context.Context, args []string) error { return runLock(ctx, t, args, opts) }),
	}
	cmd.Flags().IntVar(&opts.ttl, "ttl", opts.ttl, "seconds until the lock expires if the connection to the cluster is lost")
	if !t.upstream() {
		cmd.Flags().DurationVar(&opts.wait, "wait", 0, "wait up to this long for the lock, such as 30s; 0 gives up at once if it is held (default: no limit)")
	}
	return t.offer(cmd, output.Fields, output.Protobuf)
}

func runLock(ctx context.Context, t *tree, args []string, opts lockOptions) error {
	if len(args) == 0 {
		return badArgs("lock takes a lock name argument and an optional command to execute")
	}
	if opts.ttl <= 0 && !t.upstream() {
		return cli.Usagef("invalid --ttl %d: want at least 1 second", opts.ttl)
	}
	if err := t.RefuseFormat("lock with a command"); err != nil && len(args) > 1 && !t.upstream() {
		return err
	}
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	lock := func(m *concurrency.Mutex, ctx context.Context) error { return despiteCompaction(ctx, m.Lock) }
	if t.cmd.Flags().Changed("wait") {
		silence := time.AfterFunc(opts.wait+t.Global.CommandTimeout, func() { giveUp(errNoAnswerToLock) })
		defer silence.Stop()
		deadline := time.Now().Add(opts.wait)
		lock = func(m *concurrency.Mutex, ctx context.Context) error {
			err := lockUntil(ctx, m, args[0], deadline)
			if !silence.Stop() {
				return errNoAnswerToLock
			}
			return err
		}
	}
	err := t.inSession(ctx, opts.ttl, func(ctx context.Context, client *clientv3.Client, s *concurrency.Session) error {
		m := concurrency.NewMutex(s, args[0])
		if err := t.await(ctx, client, "the holder of the lock to release it", func(ctx context.Context) error { return lock(m, ctx) }); err != nil {
			return t.awaitError(ctx, err)
		}
		if len(args) > 1 {
			err := t.runLocked(ctx, s, m, args[1:])
			unlockErr := t.release(ctx, m.Unlock)
			if err != nil {
				return err
			}
			return unlockErr
		}
		return t.hold(ctx, client, s, m)
	})
	if errors.Is(context.Cause(ctx), errNoAnswerToLock) {
		return hint.With(errNoAnswerToLock, "check the cluster:%s", hint.Command("etcdkit", "health"))
	}
	return err
}

var errNoAnswerToLock = errors.New("timed out: the cluster did not answer the request for the lock")

// lockUntil waits for a lock until the deadline. It takes a free lock even after the deadline.
func lockUntil(ctx context.Context, m *concurrency.Mutex, name string, deadline time.Time) error {
	if err := m.TryLock(ctx); !errors.Is(err, concurrency.ErrLocked) {
		return err
	}
	queued, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err := despiteCompaction(queued, m.Lock)
	if err != nil && !time.Now().Before(deadline) && ctx.Err() == nil {
		return cli.Guard(hint.With(fmt.Errorf("another client holds the lock %q", name), "try again later, or raise --wait"))
	}
	return err
}

// hold shows the lock's key and keeps the lock until ctx ends.
func (t *tree) hold(ctx context.Context, client *clientv3.Client, s *concurrency.Session, m *concurrency.Mutex) error {
	resp, err := client.Get(ctx, m.Key())
	if err != nil {
		return errors.Join(err, t.release(ctx, m.Unlock))
	}
	if len(resp.Kvs) == 0 {
		return errors.New("lock lost on init")
	}
	if err := t.printHolder(resp); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		if err := t.release(ctx, m.Unlock); err != nil {
			return err
		}
		return t.ended(ctx)
	case <-s.Done():
		return errors.New("session expired")
	}
}

// runLocked runs a command while the lock is held. Natively, the command reads our
// standard input, receives the signals that end us, and SIGTERM if the lock is lost.
func (t *tree) runLocked(ctx context.Context, s *concurrency.Session, m *concurrency.Mutex, words []string) error {
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Env = append(cmd.Env, "ETCD_LOCK_KEY="+m.Key(), fmt.Sprintf("ETCD_LOCK_REV=%d", m.Header().Revision))
	cmd.Env = append(cmd.Env, t.Environ...)
	cmd.Stdout, cmd.Stderr = output.Unguarded(t.Out), output.Unguarded(t.Err)
	if t.upstream() {
		err := cmd.Run()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			return coded(exit.ExitCode(), err)
		}
		return err
	}
	cmd.Stdin = t.In
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("run %q: %w", words[0], err)
	}
	lost := make(chan struct{})
	done := make(chan struct{})
	go func() {
		select {
		case <-s.Done():
			close(lost)
			_ = stopChild(cmd.Process, syscall.SIGTERM)
		case <-ctx.Done():
			// The terminal has already sent SIGINT to the command.
			if number := cli.Signal(context.Cause(ctx)); number != syscall.SIGINT {
				_ = stopChild(cmd.Process, number)
			}
		case <-done:
		}
	}()
	err := cmd.Wait()
	close(done)
	select {
	case <-lost:
		return errors.New("lost the lock while the command was running, and sent SIGTERM to the command")
	default:
	}
	if err != nil {
		return childError(err, words)
	}
	return nil
}
