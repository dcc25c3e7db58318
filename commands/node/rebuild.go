package node

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/node"
	"github.com/etcdkit/etcdkit/node/kubeadm"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

const rebuildHelp = `Makes a new machine the only control-plane node of a kubeadm cluster whose nodes
are all lost. SOURCE is a backup with --node-files, or a point in time after one. The
machine needs kubeadm and the kubelet in the old version, and the control-plane
endpoint must lead to it.

The cluster keeps its keys, its stored configuration, its add-ons, and what was
added to the manifests by hand. If the backup has encrypted Secrets, the command
succeeds only when the API server reads one, and encrypts a new one.

It refuses while an etcd or an API server answers on an old node, or an API
server at the endpoint. A node that does not answer at all must be named with
--lost. Without --force, it also refuses if the manifests need a file or a KMS
socket that is missing. If latest is from after a loss of data, or a change log
continues it, the command refuses, and prints a command for each choice.

It asks whether the new cluster continues the backups of the old one. With --yes,
it does so only with --continues.`

type rebuildOptions struct {
	restoreOptions
	machine kubeadm.Options
}

func newRebuildCmd(a *app.App) *cobra.Command {
	var o rebuildOptions
	cmd := &cobra.Command{
		Annotations: app.Unabbreviated(app.Changes(0, app.Guarded)).Takes(app.ArgSource).CommonFlags("dry-run lost continues identity").
			FlagTakes("lost", app.ArgText).FlagTakes("node-name", app.ArgText).FlagTakes("advertise-address", app.ArgText).
			FlagTakes("cri-socket", app.ArgText).FlagTakes("ignore-preflight-errors", app.ArgText).ActsOnNode(),
		Use: "rebuild SOURCE", Short: "Make a new machine the control plane of a kubeadm backup", Long: rebuildHelp + sharedHelp,
		Example: "  etcdkit node rebuild @main/latest --dry-run\n  etcdkit node rebuild @main/latest --lost cp1,cp2,cp3",
		Args:    app.Named(cobra.ExactArgs(1)),
	}
	cmd.RunE = a.Run(func(ctx context.Context, args []string) error {
		if err := refuseRemote(a); err != nil {
			return err
		}
		if _, err := netip.ParseAddr(o.machine.Address); err != nil && o.machine.Address != "" {
			return cli.Usagef("invalid --advertise-address %q: want an IP address of this machine", o.machine.Address)
		}
		access := sources.AccessFlags(cmd.Flags())
		found, err := discover(a)
		if err == nil && found.Name != "kubeadm" {
			err = fmt.Errorf("nothing was changed: rebuild is for a new kubeadm node, but this machine has an etcd already (%s)", found.Name)
			return cli.Guard(hint.With(err, "%s", found.ToRestore(append([]string{"SOURCE"}, access...)...)))
		}
		return explainRebuild(o.onMachine(ctx, a, distro.Node{}, node.Rebuild, func(m *node.Machine) error { return o.rebuild(ctx, a, m, args[0]) }), access)
	})
	o.bind(cmd)
	flags := cmd.Flags()
	flags.StringVar(&o.machine.Name, "node-name", "", "name of this node (default the host name)")
	flags.StringVar(&o.machine.Address, "advertise-address", "", "IP address of this node (default that of the default route)")
	flags.StringVar(&o.machine.CRISocket, "cri-socket", "", "socket of the container runtime, if the machine has several")
	flags.StringSliceVar(&o.machine.IgnoredChecks, "ignore-preflight-errors", nil, "checks of kubeadm that may fail, such as NumCPU")
	settings.Filled(flags, "node-name", "advertise-address", "cri-socket")
	return cmd
}

// explainRebuild gives the errors about the backup their exit code and their next step.
func explainRebuild(err error, access []string) error {
	switch {
	case errors.Is(err, kubeadm.ErrOtherKeys):
		return cli.Guard(err)
	case errors.Is(err, kubeadm.ErrOtherKind):
		line := append([]string{"etcdkit", "snapshot", "restore", "SOURCE", "--files-to", "DIRECTORY"}, access...)
		return cli.Guard(hint.With(err, "write its files to a directory, which also prints the steps of its distribution:%s", hint.Command(line...)))
	case errors.Is(err, repository.ErrNoFiles):
		return hint.Replace(err, "use a backup that was saved with --node-files; or set up the node with its old keys yourself, and run:%s",
			hint.Command(append([]string{"etcdkit", "node", "restore", "SOURCE"}, access...)...))
	}
	return err
}

func (o *rebuildOptions) rebuild(ctx context.Context, a *app.App, m *node.Machine, text string) error {
	job, err := o.begin(ctx, a, m, node.Rebuild, text)
	if err != nil {
		return err
	}
	o.machine.Host, err = job.HostOfRebuild(o.machine.Host)
	if err != nil {
		return err
	}
	plane, err := o.prepare(ctx, a, m)
	if err != nil {
		return err
	}
	source := o.source(a, m, job)
	source.Write = func(ctx context.Context, to node.Target) (node.Written, error) {
		to.OldClusterID = 0 // data on a new machine can be a copy for a rehearsal
		return o.write(ctx, a, job, to)
	}
	p, refusal := m.PlanRebuild(ctx, job, source, plane)
	if p == nil || (refusal != nil && !o.dryRun) {
		return refusal
	}
	if err := o.planSuccession(a, p); err != nil {
		return err
	}
	return errors.Join(o.run(ctx, a, m, p, o.view()), refusal)
}

// prepare reads the whole source, and its control plane.
func (o *rebuildOptions) prepare(ctx context.Context, a *app.App, m *node.Machine) (plane *kubeadm.ControlPlane, err error) {
	files, err := o.from.NodeFiles(ctx, a, o.pinned)
	if err != nil {
		return nil, err
	}
	o.machine.Root, o.machine.Scratch, o.machine.Program = a.Machine, o.from.Scratch, kubeadm.InstalledOn(a.Machine)
	err = o.inspect(ctx, a, m, func(keys keyspace.Source) (err error) {
		plane, err = kubeadm.Prepare(ctx, kubeadm.Backup{Files: files, Keys: keys, ToJSON: objectToJSON}, o.machine)
		return err
	})
	return plane, err
}

func objectToJSON(key string, value []byte) ([]byte, error) {
	object, err := objects.NewDecoder().Decode(key, value)
	if err != nil {
		return nil, err
	}
	return object.MarshalJSON()
}
