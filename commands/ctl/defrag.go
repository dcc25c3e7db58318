package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// defragged is one member's outcome.
type defragged struct {
	Endpoint    string  `json:"endpoint"`
	OK          bool    `json:"ok"`
	TookSeconds float64 `json:"tookSeconds"`
	SizeBefore  int64   `json:"dbSizeBytesBefore,omitempty"`
	SizeAfter   int64   `json:"dbSizeBytesAfter,omitempty"`
	Error       string  `json:"error,omitempty"`
	Skipped     bool    `json:"skipped,omitempty"` // a learner, which etcd does not defragment

	took time.Duration
}

// sizes returns the size before and after, or "" if one of them is unknown.
func (d defragged) sizes() string {
	if d.SizeBefore == 0 || d.SizeAfter == 0 {
		return ""
	}
	return output.SizeChange(d.SizeBefore, d.SizeAfter)
}

type defragOptions struct {
	cluster bool
	stall   time.Duration
}

const defragHelp = `Rewrites the database file of each member to free unused space, one member at a
time, in the order of the endpoints. A member is blocked until its file is
rewritten. There is no timeout while the member shows signs of life. --cluster
skips learners, because etcd does not defragment them.

The command stops at the first failure, because that member may still be busy.
It continues if a learner refuses the request. After a signal, it finishes the
current member and stops. "etcdkit defrag-all" also checks the cluster's health
between members, and defragments the leader last.

On a node, the command refuses if a mount hides the database that etcd has open,
because etcd would overwrite the other database in its data directory (--force
overrides that). It also refuses if the copy does not fit on the member's disk.

  etcdkit defrag --endpoints https://10.0.0.1:2379

Exit codes: 0 all members defragmented, 1 a member failed, 2 wrong usage,
5 refused.`

func newDefragCmd(t *tree) *cobra.Command {
	var opts defragOptions
	cmd := &cobra.Command{
		Annotations: app.Changes(0, app.Guarded),
		Use:         "defrag", Short: "Defragment the members at the given endpoints",
		Long: t.details(defragHelp), GroupID: groupMaintenance,
		RunE: t.run(func(ctx context.Context, args []string) error { return runDefrag(ctx, t, args, opts) }),
	}
	t.clusterFlag(cmd, &opts.cluster, "defragment")
	if !t.upstream() {
		cmd.Flags().DurationVar(&opts.stall, "stall-timeout", maintain.DefaultStallTimeout, "give up on a member that has shown no sign of life for this long")
	}
	return t.offer(cmd)
}

func runDefrag(ctx context.Context, t *tree, args []string, opts defragOptions) error {
	c, targets, err := t.visiting(ctx, args, &opts.cluster)
	if err != nil {
		return err
	}
	dials := make([]dialer, len(targets))
	for i, ep := range targets {
		var drop func()
		dials[i], drop = t.defragDialer(ctx, c.At(ep).Apart())
		defer drop()
	}
	if err := t.OneCluster(ctx, c); err != nil {
		return err
	}
	if err := t.guardDefrag(ctx, opts.cluster); err != nil {
		return err
	}
	if opts.cluster && len(targets) > 1 && !t.upstream() {
		t.Note("writes stop while the leader is defragmented; defrag-all moves leadership away first, and checks health between members:%s", hint.Command("etcdkit", "defrag-all"))
	}
	var all []defragged
	errs := make([]error, len(targets))
	for i, ep := range targets {
		if err := context.Cause(ctx); err != nil {
			return errors.Join(t.printDefrags(all), err)
		}
		d := defragged{Endpoint: ep}
		start := time.Now()
		err := t.defragOne(ctx, c.At(ep), dials[i], &d, opts.stall)
		if dialed, ok := errors.AsType[*app.CodeError](err); ok && t.upstream() {
			return dialed
		}
		d.Skipped = opts.cluster && !t.upstream() && etcd.RefusedByLearner(err)
		all = append(all, t.reportDefrag(d, time.Since(start), err))
		if d.Skipped {
			continue
		}
		errs[i] = err
		if err != nil && !t.upstream() && !etcd.RefusedByLearner(err) { // the member may still be blocked: do not block a second one
			break
		}
	}
	if err := t.printDefrags(all); err != nil {
		return err
	}
	return t.defragFailed(targets, len(all), errs)
}

// guardDefrag refuses if one of the given members, or with all any member, must not be defragmented.
func (t *tree) guardDefrag(ctx context.Context, all bool) error {
	if t.upstream() {
		return nil
	}
	guards, err := t.defragGuards(ctx)
	if len(guards) == 0 {
		return err
	}
	facts, err := t.facts(ctx)
	if err != nil {
		return err
	}
	mayReachAny := all || slices.ContainsFunc(facts.Members, func(m cluster.Member) bool { return m.Balancer })
	for _, m := range facts.Members {
		for _, guard := range guards {
			if err := guard(m); err != nil && (mayReachAny || !m.FromList) {
				return app.Judged(err)
			}
		}
	}
	return nil
}

// defragGuards returns the checks that may refuse the member of this node.
func (t *tree) defragGuards(ctx context.Context) (guards []func(cluster.Member) error, _ error) {
	if guard := t.DefragGuard(ctx); guard != nil {
		guards = append(guards, guard)
	}
	if t.OwnNode(ctx).DataDir == "" {
		return guards, nil
	}
	access, _, err := t.Access(ctx, nil)
	if err != nil {
		return nil, err
	}
	disk := t.OwnDisk(ctx, access)
	if disk == nil || disk.Free >= disk.InUse {
		return guards, nil
	}
	conn, err := t.Connection()
	if err != nil {
		return nil, err
	}
	t.RefreshSizes(ctx, conn)
	return append(guards, func(m cluster.Member) error {
		if m.ID != disk.MemberID {
			return nil
		}
		return hint.With(maintain.GuardDisk(m, disk.Free), "free space on the disk of %s, or compact first; with alarm NOSPACE, this does all steps:%s",
			disk.Dir, hint.Command("etcdkit", "alarm", "recover", "--dry-run"))
	}), nil
}

// longestDefrag limits one member's defragmentation, even if the member shows signs
// of life.
const longestDefrag = 24 * time.Hour

type dialer func() (*clientv3.Client, error)

// defragDialer returns how to get the client for one member. Natively, it connects ahead, and outlives a signal.
func (t *tree) defragDialer(ctx context.Context, c etcd.Config) (dial dialer, drop func()) {
	if t.upstream() {
		return func() (*clientv3.Client, error) { return t.dial(ctx, c) }, func() {}
	}
	return t.DialAhead(context.WithoutCancel(ctx), c)
}

// defragOne connects to one member and defragments it. Natively, it finishes even
// after a signal, because the server would continue anyway.
func (t *tree) defragOne(ctx context.Context, c etcd.Config, dial dialer, d *defragged, stall time.Duration) error {
	running := ctx
	if !t.upstream() {
		var cancel context.CancelFunc
		running, cancel = context.WithTimeout(context.WithoutCancel(ctx), longestDefrag)
		defer cancel()
	}
	client, err := dial()
	if err == nil {
		err = errors.Join(t.defragment(ctx, running, client, d, stall), client.Close())
	}
	if err != nil && !t.upstream() {
		err = etcd.Diagnose(ctx, c, err)
	}
	return err
}

// defragment sends the request. Natively, it waits while the member shows signs of
// life. ctx ends the wait before the request, and running the rest.
func (t *tree) defragment(ctx, running context.Context, client *clientv3.Client, d *defragged, stall time.Duration) error {
	ask := func(ctx context.Context) error {
		_, err := client.Defragment(ctx, d.Endpoint)
		return err
	}
	if t.upstream() {
		return t.bounded(ctx, ask)
	}
	etcd.KeepConnection(client)
	before, err := t.sizeOf(ctx, client, d.Endpoint)
	if err := cmp.Or(context.Cause(ctx), err); err != nil {
		return err
	}
	if err := maintain.Attended(running, client, stall, ask); err != nil {
		return err
	}
	after, err := t.sizeOf(running, client, d.Endpoint)
	d.SizeBefore, d.SizeAfter = before, after
	if errors.Is(err, context.DeadlineExceeded) { // the member is defragmented anyway
		return nil
	}
	return err
}

// sizeOf returns the size of a member's database, or 0 if it is unknown. It returns an
// error if the member is silent, or if another member answers at the endpoint.
func (t *tree) sizeOf(ctx context.Context, client *clientv3.Client, endpoint string) (int64, error) {
	ctx, cancel := t.Timeout(ctx)
	defer cancel()
	status, err := client.Status(ctx, endpoint)
	if errors.Is(err, context.DeadlineExceeded) {
		return 0, err
	} else if err != nil {
		return 0, nil //nolint:nilerr // the request itself reports other failures
	}
	return status.DbSize, t.rightMember(endpoint, status.Header)
}

// reportDefrag records the outcome of one member. Under upstream's name, it also
// prints it.
func (t *tree) reportDefrag(d defragged, took time.Duration, err error) defragged {
	d.OK, d.TookSeconds, d.took = err == nil, took.Seconds(), took
	if err != nil {
		d.Error = err.Error()
	}
	if t.upstream() {
		t.defragLine(t.Out, t.Err, d)
	}
	return d
}

func (t *tree) defragLine(good, bad io.Writer, d defragged) {
	if d.Skipped {
		fmt.Fprintf(good, "Skipped etcd member[%s]: etcd does not defragment learners\n", d.Endpoint)
		return
	}
	if forPeople := t.OutTTY && !t.upstream(); forPeople && !d.OK { // the error of the command has the cause
		output.Text(bad, 0, fmt.Sprintf("Failed to defragment %s after %s", d.Endpoint, output.Duration(d.took)))
	} else if forPeople {
		output.Text(good, 0, strings.TrimSuffix(fmt.Sprintf("Defragmented %s in %s; %s", d.Endpoint, output.Duration(d.took), d.sizes()), "; "))
	} else if d.OK {
		line := fmt.Sprintf("Finished defragmenting etcd member[%s]. took %s", d.Endpoint, d.took)
		if sizes := d.sizes(); sizes != "" {
			line += "; " + sizes
		}
		fmt.Fprintln(good, line)
	} else {
		fmt.Fprintf(bad, "Failed to defragment etcd member[%s]. took %s. (%v)\n", d.Endpoint, d.took, d.Error)
	}
}

func (t *tree) printDefrags(all []defragged) error {
	if t.upstream() {
		return nil // already printed
	}
	return t.print(result{
		native:  all,
		routine: !slices.ContainsFunc(all, func(d defragged) bool { return !d.OK }),
		simple: func(w io.Writer) {
			for _, d := range all {
				t.defragLine(w, w, d)
			}
		},
		table: func() ([]string, [][]string) {
			var rows [][]string
			for _, d := range all {
				rows = append(rows, []string{d.Endpoint, fmt.Sprint(d.OK), output.Duration(d.took), d.sizes(), d.Error})
			}
			return []string{"endpoint", "ok", "took", "size", "error"}, rows
		},
	})
}

// defragFailed returns the error of the failed member. It also names the endpoints
// that were not started because of it.
func (t *tree) defragFailed(targets []string, visited int, errs []error) error {
	err := t.failed(targets, errs)
	switch {
	case err == nil:
		return nil
	case t.upstream():
		return errPrinted
	case visited == len(targets):
		return err
	}
	return fmt.Errorf("%w; not started: %s", err, strings.Join(targets[visited:], ", "))
}
