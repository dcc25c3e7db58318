package ctl

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

const watchHelp = `Prints each change of a key, of a range, or of all keys with a prefix, until a
signal ends the command. --rev also prints the changes since that revision. You
can set the key with ETCDKIT_WATCH_KEY and ETCDKIT_WATCH_RANGE_END (or
ETCDCTL_...).

If its member restarts or has no leader, the watch resumes at the next revision.
It follows the progress of the cluster, so it can also resume if its keys have
not changed since a compaction. It fails if no leader returns within a minute.

Kubernetes objects are binary, so a terminal gets only their size.
"etcdkit kube get --watch" decodes them.

A command after "--" runs once for each event. Its environment contains
ETCD_WATCH_REVISION and, quoted as in Go, ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY
and ETCD_WATCH_VALUE. If the command fails, the watch ends with its exit code.

  etcdkit watch --prefix /app/ --rev 1
  etcdkit watch config -- systemctl reload app

With --interactive, each line of standard input starts another watch ("watch
[flags] key [range_end] [-- command]") or requests the progress ("progress").

Exit codes: 1 failed, or the revision is compacted; 2 wrong usage; 129, 130,
131, 143 ended by a signal. If the command fails, its exit code is used.`

func newWatchCmd(t *tree) *cobra.Command {
	var opts watchOptions
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgKey, app.ArgKey),
		Use:         "watch [options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]",
		Short:       "Print each change of keys",
		Long:        t.details(watchHelp),
		GroupID:     groupKV,
		RunE:        t.run(func(ctx context.Context, args []string) error { return runWatch(ctx, t, args, opts) }),
	}
	opts.bind(cmd.Flags())
	if !t.upstream() {
		cmd.Flags().Lookup("progress-notify").Usage = "print regular progress notifications"
	}
	return t.offer(cmd, output.Fields, output.Protobuf)
}

func runWatch(ctx context.Context, t *tree, args []string, opts watchOptions) error {
	envKey, envRange := t.variable("WATCH_KEY"), t.variable("WATCH_RANGE_END")
	if envKey == "" && envRange != "" {
		return badArgs("ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=%q", envRange)
	}
	if opts.interactive {
		return runWatchInteractive(ctx, t, envKey, envRange)
	}
	line := watchLine{before: args, envKey: envKey, envRange: envRange, strict: true, upstream: t.upstream()}
	if dash := t.cmd.ArgsLenAtDash(); dash >= 0 {
		line.separator, line.before, line.after = true, args[:dash], args[dash:]
	}
	target, err := line.target()
	if err != nil {
		return coded(exitBadArgs, err)
	}
	if len(target.keys) == 0 && !t.upstream() {
		return badArgs("missing argument <key>: want a key, or a prefix with --prefix")
	}
	if len(target.keys) == 0 && t.cmd.Flags().NFlag() == 0 {
		return coded(exitBadArgs, errWatchArgs)
	}
	client, err := t.client(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	key, watchOpts, err := opts.options(t, target.keys)
	if err != nil {
		return coded(exitBadArgs, err)
	}
	t.Endless()
	view := t.watch(ctx, client, key, opts, watchOpts, target.exec)
	if err := view.show(ctx); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if !t.upstream() && view.cancelled != nil {
		return view.cancelled
	}
	return codedf(exitInterrupted, "watch is canceled by the server")
}

// watch starts a watch, and returns its view. Natively, it outlasts the restart of a member, and ends with the client.
func (t *tree) watch(ctx context.Context, client *clientv3.Client, key string, o watchOptions, opts []clientv3.OpOption, exec []string) *watchView {
	v := &watchView{t: t, exec: exec, showsProgress: o.progress}
	if t.upstream() {
		v.responses = client.Watch(clientv3.WithRequireLeader(ctx), key, opts...)
		return v
	}
	v.watcher = etcd.NewProgressWatcher(client)
	v.responses = etcd.Watch(client.Ctx(), v.watcher, key, o.rev, opts...)
	return v
}

// variable returns a setting that has no flag. Natively, ETCDKIT_NAME overrides
// ETCDCTL_NAME.
func (t *tree) variable(name string) string {
	if !t.upstream() {
		if value := t.Getenv("ETCDKIT_" + name); value != "" {
			return value
		}
	}
	return t.Getenv("ETCDCTL_" + name)
}

// session is the interactive form of watch.
type session struct {
	t                *tree
	client           *clientv3.Client
	envKey, envRange string
	watches          []*watchView
	failed           chan error // the first failed watch ends all watches
	typed            bool       // a person types the lines, and can correct a mistake
}

func runWatchInteractive(ctx context.Context, t *tree, envKey, envRange string) error {
	client, err := t.client(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	s := &session{t: t, client: client, envKey: envKey, envRange: envRange, failed: make(chan error, 1)}
	t.Endless()
	lines, restore := t.editor()
	defer restore()
	s.typed = lines != nil
	if !s.typed {
		lines = t.In
	}
	inputs := make(chan input)
	go readLines(ctx, lines, inputs)
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-s.failed:
			return err
		case in := <-inputs:
			done, err := s.handle(ctx, in)
			if s.typed && errors.Is(in.err, io.EOF) {
				return nil // Ctrl-D
			}
			if s.typed && errors.Is(err, cli.ErrUsage) {
				output.Text(t.Err, 2, output.Printable(t.inDialect(err).Error()))
				continue
			}
			if err != nil {
				return err
			}
			if done {
				inputs = nil // after EOF on standard input, the watches continue
			}
		}
	}
}

// input is a line of standard input, or how it ended.
type input struct {
	line string
	err  error
}

// maxWatchLine bounds a request of an interactive watch, in bytes.
const maxWatchLine = 4 << 20

func readLines(ctx context.Context, r io.Reader, to chan<- input) {
	reader := bufio.NewReaderSize(r, maxWatchLine)
	for {
		line, err := reader.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			err = fmt.Errorf("a line has more than %d bytes", maxWatchLine)
		}
		select {
		case to <- input{string(line), err}:
		case <-ctx.Done():
			return
		}
		if err != nil {
			return
		}
	}
}

// handle runs the command on a line. It returns true at the end of the input.
func (s *session) handle(ctx context.Context, in input) (done bool, err error) {
	if in.err != nil {
		if errors.Is(in.err, io.EOF) && !s.t.upstream() && len(s.watches) > 0 {
			return true, nil
		}
		return true, codedf(exitInvalidInput, "error reading watch request line: %w", in.err)
	}
	line := strings.TrimSuffix(in.line, "\n")
	words, err := splitWords(line, s.t.upstream())
	if err != nil {
		return true, errInput(err)
	}
	switch {
	case len(words) == 0:
		fmt.Fprintf(s.t.Err, "Invalid command: %s (watch and progress supported)\n", line)
	case words[0] == "progress":
		return false, s.requestProgress(clientv3.WithRequireLeader(ctx))
	case words[0] != "watch" && !s.t.upstream():
		fmt.Fprintf(s.t.Err, "unknown command %q; type watch KEY, or progress\n", words[0])
	case words[0] != "watch":
		fmt.Fprintf(s.t.Err, "Invalid command %s (only support watch)\n", line)
	case len(words) < 2 && s.envKey == "" && !s.t.upstream():
		fmt.Fprintln(s.t.Err, "missing argument <key>: want a key, or a prefix with --prefix")
	case len(words) < 2 && s.envKey == "":
		fmt.Fprintf(s.t.Err, "Invalid command %s (command type or key is not provided)\n", line)
	default:
		return false, s.watch(ctx, line, words[1:])
	}
	return false, nil
}

// requestProgress makes each watch print its progress once.
func (s *session) requestProgress(ctx context.Context) error {
	if s.t.upstream() {
		return s.client.RequestProgress(ctx)
	}
	for _, v := range s.watches {
		v.owesProgress.Store(true)
		_ = v.watcher.RequestProgress(ctx) // a watch that has failed reports that itself
	}
	return nil
}

func (s *session) watch(ctx context.Context, line string, words []string) error {
	target, opts, err := parseWatchLine(words, s.envKey, s.envRange, s.t.upstream())
	if err != nil {
		return coded(exitBadArgs, err)
	}
	key, watchOpts, err := opts.options(s.t, target.keys)
	if err != nil {
		fmt.Fprintf(s.t.Err, "Invalid command %s (%v)\n", line, s.t.inDialect(err))
		return nil
	}
	view := s.t.watch(ctx, s.client, key, opts, watchOpts, target.exec)
	s.watches = append(s.watches, view)
	go func() {
		err := view.show(ctx)
		if err == nil && !s.t.upstream() && ctx.Err() == nil {
			err = view.cancelled
		}
		if s.typed && err != nil && errors.Is(err, view.cancelled) { // the user can start another watch
			s.t.printing.Lock()
			defer s.t.printing.Unlock()
			s.t.Warn("%s", strings.TrimSuffix(fmt.Sprintf("%v; %s", err, hint.Of(err)), "; "))
		} else if err != nil {
			select {
			case s.failed <- err:
			default:
			}
		}
	}()
	return nil
}

// compactedHint returns the error of a cancelled watch. If the revision is compacted, it
// adds the oldest one that is left.
func compactedHint(resp clientv3.WatchResponse) error {
	err := fmt.Errorf("watch was canceled: %w", resp.Err())
	if resp.CompactRevision > 0 {
		return hint.With(err, "the oldest available revision is %d: watch from there with --rev %d", resp.CompactRevision, resp.CompactRevision)
	}
	return err
}
