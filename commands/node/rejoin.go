package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/node"
)

const rejoinHelp = `Sets the data of this node aside, and joins the cluster that runs: after a
restore on another node, or if this member is damaged. It removes the old member,
adds a learner, sets --initial-cluster and its state in the settings of etcd, and
promotes the learner. The API server starts last.

The peers come from the data directory, the settings of etcd, or --endpoints.
The command holds the maintenance lock, and waits for it until --deadline, so
several nodes take turns. It refuses if the peers have no quorum without this
node, answer for two clusters, or do not let this user change members, and if
this node cannot connect to its own peer port. Without --force, it also refuses
if etcd would accept no new member while another voter is down, if the cluster
lacks the oldest keys of this node, like a cluster that has started empty, if
the rejoin would undo a restore on this node, if the certificates of this node
have expired or lack its address, and if a running API server does not share its
encryption key. On the node of a restore, it names the nodes that have yet to
join, and changes nothing.`

func newRejoinCmd(a *app.App) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Annotations: app.Unabbreviated(app.Changes(0, app.Guarded)).ActsOnNode(),
		Use:         "rejoin", Short: "Set this node's data aside, and join the running cluster", Long: rejoinHelp + sharedHelp,
		Example: "  etcdkit node rejoin --dry-run\n  etcdkit node rejoin --endpoints https://10.0.0.2:2379",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, _ []string) error {
			found, err := discover(a)
			if err != nil {
				return err
			}
			if !found.Operable() {
				return byHand(found, slices.Concat(distro.BeforeReplacing(), found.ToReplace("this node")))
			}
			return o.onMachine(ctx, a, found, node.Rejoin, func(m *node.Machine) error { return o.rejoin(ctx, a, m) })
		}),
	}
	o.bind(cmd)
	return cmd
}

func (o *options) rejoin(ctx context.Context, a *app.App, m *node.Machine) error {
	if err := addConnection(a, m); err != nil {
		return err
	}
	var expected flagvalue.ClusterID
	if id := a.Global.ExpectClusterID; a.Global.Typed("expect-cluster-id") { // a stored ID is outdated after a restore
		if err := expected.Set(id); err != nil {
			return cli.Usagef("invalid --expect-cluster-id %q: %v", id, err)
		}
	}
	job, err := m.Begin(ctx, node.Rejoin, "")
	if err != nil {
		return err
	}
	if job.IsDone(distro.SetAside) {
		a.Note("finishing the %s, which has set the old data aside already", job)
	}
	p, err := m.PlanRejoin(ctx, job)
	if err != nil {
		return err
	}
	if got := output.ID(job.ClusterID); expected != "" && got != string(expected) {
		return cli.Guard(fmt.Errorf("the peers answer for cluster %s, but --expect-cluster-id is %s", got, expected))
	}
	return o.run(ctx, a, m, p, nil)
}

// addConnection applies the user, and the endpoints that were named on the command line.
func addConnection(a *app.App, m *node.Machine) error {
	flags := a.Global
	flags.Discover = "none" // the machine is known
	given, err := flags.Connection(a.Env)
	if err != nil {
		return err
	}
	if !hasOwnCredentials(a) && !a.Global.Typed("user") {
		given.Auth = etcd.Auth{}
	}
	isDirected := slices.ContainsFunc([]string{"endpoints", "discovery-srv", "context"}, a.Global.Typed)
	if given.Auth == (etcd.Auth{}) && !isDirected {
		given.Auth = a.Global.LoginOfBackups(a.Env, m.Node)
	}
	m.Client = a.Global.WithLogin(m.Client, given.Auth)
	if !isDirected {
		return nil
	}
	m.Client.Endpoints = given.Endpoints
	if m.Client.TLS.Cert == m.TLS.Cert { // printed commands repeat --endpoints, and would then lack the certificates of the node
		a.Global.Discovered.TLS = m.TLS
	}
	return cli.Usage(m.Client.CheckEndpoints())
}
