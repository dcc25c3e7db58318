package health

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// NewMemberReplaceCmd returns the command "member replace".
func NewMemberReplaceCmd(a *app.App) *cobra.Command {
	var opts maintain.ReplaceOptions
	var abort string
	cmd := &cobra.Command{
		Annotations: app.Unabbreviated(app.Changes(1, app.Guarded)).Takes(app.ArgMember),
		Use:         "replace OLD | replace --abort ID",
		Short:       "Replace a member with a new one",
		Long: `Replaces the member OLD (its ID, its name, or one of its URLs) and shows how
each step affects the quorum. The new member is added as a learner. The command
prints how to start the new member, waits until it has caught up, and promotes
it.

If OLD is not alive, or if the new member takes over its peer URL, OLD is
removed first. Otherwise OLD stays until the new member has a vote. If OLD
is a living voter and must be removed first, the command asks for confirmation.
Without a terminal, it then requires --yes.

If the member keeps its machine, and etcd is a static pod or a systemd service,
run "etcdkit node rejoin" there instead. On a node of a distribution that adds
members itself, such as k3s, the command changes nothing and prints its steps.

All steps are checked before the first one starts. If the command is
interrupted, run it again to resume, or cancel the replacement with --abort,
which removes the new member if it is still a learner.

Exit codes: 0 replaced; 1 failed, or the new member was not ready by --deadline;
2 wrong usage; 4 no endpoint answered; 5 not confirmed, or refused: the quorum
is or would be lost, etcd would not accept the new member, or another
maintenance command is running; 129, 130, 131, 143 ended by a signal.`,
		Example: "  etcdkit member replace m2 --name m4 --peer-urls https://10.0.0.4:2380 \\\n      --dry-run\n  etcdkit member replace --abort 8f1a3c5d7e9b2046",
		Args:    app.Named(cobra.MaximumNArgs(1)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			if abort != "" {
				return abortReplace(ctx, a, args, maintain.AbortOptions{Old: abort, DryRun: opts.DryRun})
			}
			if len(args) == 0 {
				return cli.Usagef("missing argument: the member to replace (its ID, its name, or one of its URLs)")
			}
			opts.Old, opts.Force = args[0], a.Global.Force
			return runMemberReplace(ctx, a, opts)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&opts.Name, "name", "", "name of the new member")
	f.StringSliceVar(&opts.PeerURLs, "peer-urls", nil, "peer URLs of the new member")
	f.DurationVar(&opts.Deadline, "deadline", maintain.DefaultReplaceDeadline, "how long to wait for the new member to start and catch up")
	f.StringVar(&abort, "abort", "", "cancel the unfinished replacement of the member with this ID")
	f.BoolVar(&opts.DryRun, "dry-run", false, "show the plan and change nothing")
	return cmd
}

func abortReplace(ctx context.Context, a *app.App, args []string, opts maintain.AbortOptions) error {
	if len(args) > 0 {
		return cli.Usagef("--abort ID accepts no further arguments, got %q", args[0])
	}
	tools, endpoints, err := a.Tools(ctx, nil)
	if err != nil {
		return err
	}
	report := newOutcomeReport(a)
	report.follow(&tools)
	out, err := maintain.AbortReplace(ctx, tools, endpoints, opts)
	return errors.Join(a.Print(report.result(out, err)), app.Judged(err))
}

func runMemberReplace(ctx context.Context, a *app.App, opts maintain.ReplaceOptions) error {
	if _, err := a.Settings(); err != nil {
		return err
	}
	node := a.OwnNode(ctx)
	if node.Advice.OwnsMembers {
		return cli.Guard(hint.With(fmt.Errorf("%w: %s adds, names and starts its members itself", maintain.ErrRefused, node.Name),
			"%s\n%s", distro.BeforeReplacing(), node.Advice.Replace))
	}
	if opts.Name == "" || len(opts.PeerURLs) == 0 {
		err := errors.New("--name and --peer-urls of the new member are required")
		if others := otherReplacements(node); others != nil {
			err = hint.With(err, "%s", strings.Join(others, "\n"))
		}
		return cli.Usage(err)
	}
	if opts.DryRun { // a run that acts offers no alternatives
		for _, other := range otherReplacements(node) {
			a.Note("%s", other)
		}
	}
	opts.PeerURLs = cluster.CleanURLs(opts.PeerURLs)
	if err := app.CheckPeerURLs(opts.PeerURLs); err != nil {
		return err
	}
	tools, endpoints, err := a.Tools(ctx, nil)
	if err != nil {
		return err
	}
	report := newOutcomeReport(a)
	report.endWith(opts.DryRun, func(o *maintain.Outcome, err error) string {
		if err != nil || len(o.Steps) == 0 {
			return ""
		}
		return fmt.Sprintf("OK: the new member %s has replaced %s", opts.Name, opts.Old)
	})
	report.follow(&tools)
	pod := distro.PodOf(opts.PeerURLs, a.Getenv)
	opts.JoinTakesLock = pod == nil && node.Operable()
	opts.Added = func(command string) {
		report.clear()
		if pod != nil {
			fmt.Fprintf(a.Err, "\n%s\n\n", pod.ToJoin())
			return
		}
		if node.Name != "" {
			fmt.Fprintf(a.Err, "\n%s\n\n", node.OnNewMachine(node.ToJoin()))
			return
		}
		fmt.Fprintf(a.Err, "\nstart the new member with an empty data directory%s:\n\n%s\n\n", etcd.AddTLS(opts.PeerURLs), command)
	}
	opts.ConfirmRemoval = func(old cluster.Member) error {
		if len(report.heldPlan) > 0 && !a.Global.Yes { // the answer depends on it
			report.print(func(w io.Writer) { writePlan(w, "plan:", report.heldPlan) })
		}
		return a.Confirm(fmt.Sprintf("%s is alive and has a vote. Remove it, and replace it with a new, empty member?", old.Named()))
	}
	opts.Progress = app.TellPromotion(report.progress)
	out, err := maintain.Replace(ctx, tools, endpoints, opts)
	if a.LockExpired(ctx, out, err) {
		report.plans, report.steps = 0, 0
		out, err = maintain.Replace(ctx, tools, endpoints, opts)
	}
	printErr := a.Print(report.result(out, err))
	if err == nil && len(out.Steps) > 0 && pod == nil {
		a.Note("if the old machine has left the cluster but still runs, remove its jobs there, or they go on alerting:%s", hint.Command("etcdkit", "job", "remove", "NAME"))
	}
	if err == nil && !opts.DryRun && a.ListsEndpointsInContext() {
		noteStaleContext(ctx, a, tools.Doors, endpoints)
	}
	return errors.Join(printErr, app.Judged(err))
}

// otherReplacements returns what the node offers in place of this command.
func otherReplacements(node distro.Node) (all []string) {
	if node.Operable() {
		all = append(all, "if the member keeps its machine, one command does everything; "+node.ToReplace("that node").String())
	}
	if node.Advice.Replace != nil {
		all = append(all, fmt.Sprintf("this command replaces only the member; %s can replace the whole node:\n%s", node.Name, node.ToReplaceMachine()))
	}
	return all
}

// noteStaleContext says how to update a context that has an endpoint of no member. The replacement is done, so it ignores errors.
func noteStaleContext(ctx context.Context, a *app.App, access ask.Access, endpoints []string) {
	facts, err := ask.Gather(ctx, access, endpoints, cluster.Options{Timeout: a.Global.CommandTimeout, Reads: 1})
	name := a.Global.ContextInUse()
	i := slices.IndexFunc(facts.Members, func(m cluster.Member) bool { return !m.Listed })
	switch {
	case err != nil, i < 0, facts.HasBalancer():
	case facts.Cluster.HasList():
		a.Note("context %s still lists %s, which belongs to no member; update it:%s", name, facts.Members[i].Endpoint, a.ContextUpdate(facts.Members))
	default:
		a.Note("no member answers at the endpoints of context %s; set the client URL of the new member:%s",
			name, hint.Command("etcdkit", "config", "set-context", name, "--endpoints", "URL"))
	}
}
