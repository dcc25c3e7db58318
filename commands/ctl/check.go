package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/ctl/internal/load"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output/progress"
)

func newCheckCmd(t *tree) *cobra.Command {
	group := t.group("check <subcommand>", "Run checks on the cluster, such as a performance test", groupUtility, newCheckPerfCmd(t), newCheckDatascaleCmd(t))
	return t.withNative(group, t.added.Check)
}

// checkOptions are what both checks share.
type checkOptions struct {
	load, prefix            string
	autoCompact, autoDefrag bool
	duration                time.Duration // of check perf, natively
}

func (o *checkOptions) bind(cmd *cobra.Command, prefix string) {
	cmd.Flags().StringVar(&o.prefix, "prefix", prefix, "prefix of the keys that the check writes")
	cmd.Flags().BoolVar(&o.autoCompact, "auto-compact", false, "compact the history at the end")
	cmd.Flags().BoolVar(&o.autoDefrag, "auto-defrag", false, "defragment the members at the end")
}

// workload returns the load's name in its short form.
func (o *checkOptions) workload() (string, error) {
	switch o.load {
	case "s", "small":
		return "s", nil
	case "m", "medium":
		return "m", nil
	case "l", "large":
		return "l", nil
	case "xl", "xLarge":
		return "xl", nil
	}
	return "", reworded(codedf(exitBadFeature, "unknown load option %v", o.load), "invalid --load %q: want s, m, l or xl", o.load)
}

// checking is a check that is ready to write.
type checking struct {
	conn      etcd.Config
	clients   []*clientv3.Client
	close     func() // the clients
	amount    int    // of the workload
	sizeBytes int64  // of the database, before
}

// begin connects and checks the arguments, but writes nothing yet. sizes returns the
// amount and the clients of a workload. advice is the command that deletes the keys
// of an older check.
func (o *checkOptions) begin(ctx context.Context, t *tree, args []string, sizes func(workload string) (amount, clients int), advice string) (*checking, error) {
	workload, err := o.workload()
	if err != nil {
		return nil, err
	}
	if err := t.tooMany(args, 0); err != nil {
		return nil, err
	}
	c, err := t.connection()
	if err != nil {
		return nil, err
	}
	amount, n := sizes(workload)
	clients, closeAll, err := t.dialMany(ctx, c, n)
	if err != nil {
		return nil, err
	}
	if err := t.checkEmpty(ctx, clients[0], o.prefix, advice); err != nil {
		closeAll()
		return nil, err
	}
	return &checking{conn: c, clients: clients, close: closeAll, amount: amount, sizeBytes: t.dbSize(ctx, clients[0])}, nil
}

// guard refuses a check before its first write: one whose writes, each of this size, do not fit into the quota, and one
// that would end with a refused defragmentation.
func (o *checkOptions) guard(ctx context.Context, t *tree, writes float64, size int) error {
	if t.upstream() || t.Global.Force {
		return nil
	}
	facts, err := t.facts(ctx)
	if err != nil {
		return err
	}
	// Pages are not filled completely, and the deletion at the end stores each key again.
	const overhead = 2
	if err := maintain.GuardLoad(facts, int64(writes*overhead*float64(len(o.prefix)+size))); err != nil {
		return app.Judged(hint.With(err, "choose a smaller load, or run the check on another cluster; --force runs it anyway"))
	}
	if o.autoDefrag {
		return t.guardDefrag(ctx, true)
	}
	return nil
}

// dialMany opens clients that each have a connection of their own.
func (t *tree) dialMany(ctx context.Context, c etcd.Config, n int) (clients []*clientv3.Client, closeAll func(), err error) {
	closeAll = func() {
		for _, c := range clients {
			_ = c.Close()
		}
	}
	for range n {
		// They stay open after a signal, for the cleanup.
		client, err := t.dial(context.WithoutCancel(ctx), c)
		if err != nil {
			closeAll()
			return nil, func() {}, err
		}
		clients = append(clients, client)
	}
	return clients, closeAll, nil
}

// checkEmpty refuses a prefix that has keys: they would be deleted.
func (t *tree) checkEmpty(ctx context.Context, client *clientv3.Client, prefix, advice string) error {
	if !t.upstream() {
		var cancel context.CancelFunc
		ctx, cancel = t.Timeout(ctx)
		defer cancel()
	}
	err := load.Check(ctx, client, prefix)
	if errors.Is(err, load.ErrNotEmpty) && !t.upstream() {
		return hint.With(codedf(exitInvalidInput, "prefix %q has keys", prefix), "another check may be running; if one was interrupted, delete its keys:%s",
			hint.Command("etcdkit", "del", "--prefix", prefix))
	}
	if errors.Is(err, load.ErrNotEmpty) {
		return codedf(exitInvalidInput, "prefix %q has keys. Delete with %s first", prefix, advice)
	}
	return err
}

// writeTimeout limits each write of a check, because a stopped member never answers.
// Upstream's writes have no timeout.
func (t *tree) writeTimeout() time.Duration {
	if t.upstream() {
		return 0
	}
	return t.Global.CommandTimeout
}

// cleaning is the result of a check's cleanup.
type cleaning struct {
	SizeBefore int64  `json:"dbSizeBytesBefore"`
	SizeAfter  int64  `json:"dbSizeBytesAfter"`
	Error      string `json:"cleanupError,omitempty"`
}

// dbSize is the size of the first endpoint's database, 0 if it is not known.
func (t *tree) dbSize(ctx context.Context, client *clientv3.Client) int64 {
	ctx, cancel := t.Timeout(context.WithoutCancel(ctx))
	defer cancel()
	status, err := client.Status(ctx, client.Endpoints()[0])
	if err != nil {
		return 0
	}
	return status.DbSize
}

// cleanUp deletes the keys that a check wrote. Depending on the flags, it also
// compacts and defragments. It is for the native dialect.
func (t *tree) cleanUp(ctx context.Context, client *clientv3.Client, o checkOptions) error {
	var err error
	if o.autoCompact {
		err = load.Purge(ctx, client, o.prefix)
	} else {
		_, err = load.Remove(ctx, client, o.prefix)
	}
	if err != nil || !o.autoDefrag {
		return err
	}
	ctx = context.WithoutCancel(ctx)
	tools, endpoints, err := t.Tools(ctx, nil)
	if err != nil {
		return err
	}
	if t.Redraws() {
		meter := progress.To(t.Err, true, t.Now, "cleaning up")
		defer meter.Done()
		tools.Starting = func(action, member string) { meter.Show(app.Running(action, member)) }
	}
	// The leader is defragmented after another member took over. Give it back its office.
	return maintain.KeepLeader(ctx, tools, endpoints, func() error {
		_, err := maintain.Defrag(ctx, tools, endpoints, maintain.DefragOptions{All: true})
		return err
	})
}

// showProgress redraws a line with the progress of a check, on a terminal, until stop is called.
func (t *tree) showProgress(progressed func() string) (stop func()) {
	if !t.Redraws() || t.Global.Quiet {
		return func() {}
	}
	meter, ended, done := progress.To(t.Err, true, t.Now, "writing"), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			meter.Show(progressed())
			select {
			case <-tick.C:
			case <-ended:
				return
			}
		}
	}()
	return func() { close(ended); <-done; meter.Done() }
}

// printErrorCounts prints the errors of failed writes, with their counts.
func printErrorCounts(w io.Writer, errs map[string]int) {
	if len(errs) == 0 {
		return
	}
	fmt.Fprintln(w, "FAIL: too many errors")
	for text, n := range errs {
		fmt.Fprintf(w, "FAIL: ERROR(%v) -> %d\n", text, n)
	}
}

// upstreamCleanUp compacts and defragments if the flags say so.
func (t *tree) upstreamCleanUp(ctx context.Context, client *clientv3.Client, o checkOptions, revision int64) error {
	if o.autoCompact && revision > 0 {
		if err := t.upstreamCompact(ctx, client, revision); err != nil {
			return err
		}
	}
	if !o.autoDefrag {
		return nil
	}
	return t.upstreamDefrag(ctx, client)
}

// upstreamCompact and upstreamDefrag print the same lines as etcdctl.
func (t *tree) upstreamCompact(ctx context.Context, client *clientv3.Client, revision int64) error {
	fmt.Fprintf(t.Out, "Compacting with revision %d\n", revision)
	if err := load.Compact(ctx, client, revision); err != nil {
		return err
	}
	fmt.Fprintf(t.Out, "Compacted with revision %d\n", revision)
	return nil
}

func (t *tree) upstreamDefrag(ctx context.Context, client *clientv3.Client) error {
	for _, ep := range client.Endpoints() {
		fmt.Fprintf(t.Out, "Defragmenting %q\n", ep)
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
		_, err := client.Defragment(bounded, ep)
		cancel()
		if err != nil {
			return err
		}
		fmt.Fprintf(t.Out, "Defragmented %q\n", ep)
	}
	return nil
}
