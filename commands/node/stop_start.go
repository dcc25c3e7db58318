package node

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/node"
)

const stopHelp = `Stops the API server and then etcd on this machine, and waits until both have
ended. Its plan says if the cluster loses its quorum. It restarts the kubelet,
which could otherwise ignore the stop. Other pods keep running.

The stop holds across a reboot, until "node start": manifests move to
` + distro.StoppedManifests + `, and a systemd service gets a drop-in.`

const startHelp = `Starts etcd and then the API server on this machine. It waits until both serve,
unless the cluster needs further nodes for its quorum. It restarts the controller
manager and the scheduler if their kubeconfig files have changed, or if the data
was restored while they ran. If a pod has failed, it restarts the kubelet, which
could otherwise ignore a corrected manifest.

It refuses if a peer answers for another cluster, as after a restore: then use
"node rejoin". If that cluster appears during the start, etcd is stopped again.
Without --force, it also refuses an empty data directory, a member that its
peers do not know, another cluster on a former peer, certificates that have
expired or lack the address of this node, and an encryption key that a running
API server does not share.`

const restartHelp = `Stops the API server and etcd on this machine, and starts them again. It returns
when both serve, so you can run it on one node after the other. It holds the
maintenance lock, and waits for it until --deadline. Without quorum, it takes no
lock, and returns as "node start" does.

Before it stops anything, it makes the checks of "node start", which --force
does not override. Without --force, it also refuses to end the quorum of three
or more voters, and to stop an API server that could not start again with its
encryption configuration, or would change to a key that another one lacks. If
etcd requires a user, the lock needs --user.`

func newStopCmd(a *app.App) *cobra.Command {
	var o options
	var abandon bool
	cmd := &cobra.Command{
		Annotations: app.Unabbreviated(app.Changes(0, app.Guarded)).ActsOnNode(),
		Use:         "stop", Short: "Stop the API server and etcd on this machine", Long: stopHelp + sharedHelp,
		Example: "  etcdkit node stop --dry-run\n  etcdkit node stop --yes",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, _ []string) error {
			return o.switchServices(ctx, a, node.Stop, func(m *node.Machine) (*node.Plan, error) { return m.PlanStop(ctx, abandon) })
		}),
	}
	o.bind(cmd)
	cmd.Flags().BoolVar(&abandon, "abandon", false, "also give up an unfinished restore, rejoin or rebuild, and show the way back")
	return cmd
}

func newStartCmd(a *app.App) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Annotations: app.Changes(0, app.Guarded).ActsOnNode(),
		Use:         "start", Short: "Start etcd and the API server on this machine", Long: startHelp + sharedHelp,
		Example: "  etcdkit node start --dry-run\n  etcdkit node start --yes",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, _ []string) error {
			return o.switchServices(ctx, a, node.Start, func(m *node.Machine) (*node.Plan, error) { return m.PlanStart(ctx) })
		}),
	}
	o.bind(cmd)
	return cmd
}

func newRestartCmd(a *app.App) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Annotations: app.Unabbreviated(app.Changes(0, app.Guarded)).ActsOnNode(),
		Use:         "restart", Short: "Restart etcd and the API server on this machine", Long: restartHelp + sharedHelp,
		Example: "  etcdkit node restart --dry-run\n  etcdkit node restart --yes",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, _ []string) error {
			return o.switchServices(ctx, a, node.Restart, func(m *node.Machine) (*node.Plan, error) {
				if err := addConnection(a, m); err != nil {
					return nil, err
				}
				return m.PlanRestart(ctx, node.RestartOptions{})
			})
		}),
	}
	o.bind(cmd)
	return cmd
}

// stepsByHand returns the procedure for a node that these commands cannot operate.
func stepsByHand(found distro.Node, procedure node.Procedure) hint.Steps {
	const how = " etcd by hand, with the tool that runs it on this node"
	stop, start := hint.Step{Why: "stop" + how, Command: found.Advice.Stop}, hint.Step{Why: "start" + how, Command: found.Advice.Start}
	switch procedure {
	case node.Stop:
		return hint.Steps{stop}
	case node.Start:
		return hint.Steps{start}
	}
	start.Why = "then start it again"
	return hint.Steps{stop, start}
}

// switchServices stops, starts or restarts a node, also one that has only an API server.
func (o *options) switchServices(ctx context.Context, a *app.App, procedure node.Procedure, plan func(*node.Machine) (*node.Plan, error)) error {
	if err := refuseRemote(a, "context"); err != nil {
		return err
	}
	found, err := discover(a)
	isHalfBuilt := procedure == node.Stop && !found.Operable() && node.IsRebuilding(a.Machine) // nothing runs yet, but the job can be given up
	if err != nil && !isHalfBuilt {
		return err
	}
	onlyAPIServer := found.LocalURL == "" && found.Etcd.Manager == distro.Unmanaged && found.APIServer.Manager != distro.Unmanaged
	if !found.Operable() && !onlyAPIServer && !isHalfBuilt {
		return byHand(found, stepsByHand(found, procedure))
	}
	return o.onMachine(ctx, a, found, procedure, func(m *node.Machine) error {
		p, err := plan(m)
		if err != nil {
			return err
		}
		return o.run(ctx, a, m, p, nil)
	})
}
