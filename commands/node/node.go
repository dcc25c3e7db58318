// Package node contains the commands that recover the etcd of the machine on which they run.
package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/node"
)

const groupHelp = `These commands act on the machine on which they run, as root: on the static pods
of kubeadm, or on the systemd service etcd. On other distributions, they change
nothing and print the steps of that distribution.

To restore a cluster, run "node stop" on all nodes but one, "node restore" on
that one, and "node rejoin" on the others. One damaged member needs only
"node rejoin". If all nodes are lost, run "node rebuild" on a new machine.`

// sharedHelp ends the help of each command.
const sharedHelp = `

The command shows its steps and asks first; without a terminal, it requires
--yes. After an interruption or a reboot, the same command finishes the job.

Exit codes: 0 done; 1 failed, or a step was not done by --deadline; 2 wrong
usage, or no etcd on this node; 5 refused or not confirmed, also with --dry-run.`

// NewCmd returns the command "node".
func NewCmd(a *app.App) *cobra.Command {
	cmd := a.Group("node", "Stop, start, restart or recover the etcd of this machine",
		newStopCmd(a), newStartCmd(a), newRestartCmd(a), newRestoreCmd(a), newRejoinCmd(a), newRebuildCmd(a))
	cmd.Long, cmd.Annotations = groupHelp, app.Marks{}.Recovers()
	cmd.Example = "  etcdkit node restore @main/latest --dry-run\n  etcdkit node rejoin"
	return cmd
}

// options are the flags of all node commands.
type options struct {
	dryRun   bool
	deadline time.Duration
}

func (o *options) bind(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "check everything, show the steps and change nothing")
	cmd.Flags().DurationVar(&o.deadline, "deadline", 10*time.Minute, "how long a step waits for etcd or the API server")
}

// refuseRemote refuses flags with which the user means another machine.
func refuseRemote(a *app.App, flags ...string) error {
	for _, flag := range append(flags, "endpoints", "discovery-srv", "expect-cluster-id") {
		if a.Global.Typed(flag) {
			return cli.Usage(hint.With(fmt.Errorf("--%s selects a cluster, but this command acts on the machine on which it runs", flag), "run it on that node, without the flag"))
		}
	}
	return nil
}

const useSudo = "run the command with sudo"

// discover returns the etcd of this machine, whatever the connection settings are.
func discover(a *app.App) (distro.Node, error) {
	if a.Global.Discover == "none" {
		return distro.Node{}, cli.Usage(hint.With(errors.New("--discover none hides the etcd of this node"), "add --discover auto"))
	}
	found, err := distro.Find(a.Machine, a.Global.Discover)
	if errors.Is(err, fs.ErrPermission) {
		return found, cli.Usage(hint.Replace(err, useSudo))
	}
	return found, cli.Usage(hint.With(err, "run the command on a machine where etcd is a static pod or a systemd service\n%s", distro.IfNodeHasNothing))
}

// byHand returns the error for a node that these commands cannot operate.
func byHand(found distro.Node, steps hint.Steps) error {
	if found.LocalURL == "" {
		return cli.Guard(hint.With(errors.New("nothing was changed: etcd runs on other machines"), "run the command there: %s", strings.Join(found.Endpoints, ", ")))
	}
	if found.LacksManifest() || found.NoVolume.Dir != "" {
		return cli.Guard(hint.With(errors.New("nothing was changed: "+found.Obstacle.Why), "%s\nthen run the command again", found.Obstacle.Next))
	}
	if found.Obstacle.Why != "" {
		return cli.Guard(hint.With(errors.New("nothing was changed: "+found.Obstacle.Why), "%s\n%s", found.Obstacle.Next, steps))
	}
	err := fmt.Errorf("nothing was changed: the etcd of this node (%s) is neither a static pod of kubeadm nor etcd.service with a peer URL", found.Name)
	return cli.Guard(hint.With(err, "%s", steps))
}

// onMachine calls work while no other node command runs, and gives its error an exit code.
func (o *options) onMachine(ctx context.Context, a *app.App, found distro.Node, procedure node.Procedure, work func(*node.Machine) error) (err error) {
	if o.deadline <= 0 {
		return cli.Usagef("--deadline must be positive")
	}
	unlock, err := node.Lock(a.Machine)
	if errors.Is(err, fs.ErrPermission) {
		return cli.Usage(hint.With(err, useSudo))
	}
	if err == nil {
		m := &node.Machine{Root: a.Machine, Node: found, Client: clientOf(a, found), Timeout: a.Global.CommandTimeout, Deadline: o.deadline, Force: a.Global.Force, Now: a.Now}
		for _, warning := range m.Inspect(ctx, procedure) {
			a.Warn("%s", warning)
		}
		m.LocalLock = a.LocalLock
		m.Warn = func(text string) { a.Warn("%s", text) }
		err = errors.Join(m.AdviseMount(procedure, work(m)), unlock())
	}
	switch {
	case errors.Is(err, node.ErrRefused), errors.Is(err, distro.ErrSettings):
		return cli.Guard(err)
	case errors.Is(err, node.ErrUnknownNode):
		return cli.Usage(err)
	}
	return err
}

// hasOwnCredentials reports whether the credentials of this run are meant for this node. The current context may be another cluster.
func hasOwnCredentials(a *app.App) bool {
	return a.Global.ContextInUse() == "" || a.Global.Typed("context")
}

// clientOf returns a connection without endpoints and without a user. It has the certificates of the node, unless the user has named others.
func clientOf(a *app.App, found distro.Node) etcd.Config {
	given := a.Global.Conn
	c := etcd.Config{DialTimeout: given.DialTimeout, TLS: found.TLS, Log: a.Logger()}
	c.TLS.InsecureTransport = true // unless the endpoint or a certificate asks for TLS
	if isNamed := given.TLS.Cert != "" || given.TLS.InsecureSkipVerify; isNamed && (hasOwnCredentials(a) || a.Global.Typed("cert")) {
		c.TLS = given.TLS
	}
	return c
}

func warnOf(a *app.App, p *node.Plan) {
	for _, warning := range p.Warnings {
		a.Warn("%s", warning)
	}
}

// run shows a plan, asks, runs it and prints the result. source can be nil.
func (o *options) run(ctx context.Context, a *app.App, m *node.Machine, p *node.Plan, source *sourceView) error {
	warnOf(a, p)
	if o.dryRun {
		return a.Print(viewOf(m, p, source, true).result())
	}
	if a.Global.Yes {
		for _, note := range p.Notes {
			a.Note("%s", note)
		}
	} else {
		planned := viewOf(m, p, source, true)
		planned.plan(screenOfErrors(a))
		question := fmt.Sprintf("%s %s with these steps", p.Job.Procedure, planned.subject())
		if p.EndsQuorum {
			question += ", although the cluster has no quorum meanwhile"
		}
		if err := a.Confirm(question + "?"); err != nil {
			return err
		}
	}
	began := a.Now()
	if err := runSteps(ctx, a, m, p); err != nil {
		return err
	}
	v := viewOf(m, p, source, false)
	v.followsPlan = !a.Global.Yes
	v.Seconds = a.Now().Sub(began).Seconds()
	return a.Print(v.result())
}

// runSteps lists the steps as they begin. If the plan has listed them, it only shows the current one on a terminal.
func runSteps(ctx context.Context, a *app.App, m *node.Machine, p *node.Plan) error {
	line := progress.To(a.Err, a.Redraws() && !a.Global.Quiet, a.Now, a.Name)
	defer line.Done()
	m.Starting = func(i int, step node.Step) {
		current := fmt.Sprintf("[%d/%d] %s", i+1, len(p.Steps), step.Why)
		switch {
		case a.Global.Yes:
			a.Note("%s", current)
		case step.Action == distro.RestoreData: // it has progress and messages of its own
			line.Done()
		default:
			line.Show(current)
		}
	}
	m.Waiting = func(reason error) {
		line.Done()
		a.Note("still waiting: %s", strings.TrimSpace(reason.Error()+"\n"+hint.Of(reason)))
	}
	m.Warn = func(text string) {
		line.Done()
		a.Warn("%s", text)
	}
	return m.Run(ctx, p)
}
