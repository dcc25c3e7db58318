package commands

import (
	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/objects"
)

// newKubeCmd returns the group of commands that read Kubernetes' objects.
func newKubeCmd(a *app.App) *cobra.Command {
	cmd := a.Group("kube", "Read the objects that Kubernetes stores in etcd",
		newKubeGetCmd(a), newKubeDescribeCmd(a), newKubeHistoryCmd(a), newKubeDiffCmd(a), newKubeDuCmd(a), newKubeWritersCmd(a), newKubeExtractCmd(a), newKubeDecodeCmd(a))
	cmd.Long = `Reads the objects that Kubernetes stores in etcd, without an API server. Nothing
is ever written to etcd.`
	return cmd
}

// shownFields selects what is shown of objects.
type shownFields struct{ secrets, managed bool }

func (f *shownFields) bind(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.secrets, "show-secrets", false, "show the values of Secrets; asks first if the output is a terminal")
	cmd.Flags().BoolVar(&f.managed, "show-managed-fields", false, "show metadata.managedFields, which say who wrote which field")
}

// confirm asks before the values of Secrets are shown on a terminal.
func (f *shownFields) confirm(a *app.App) error {
	if !f.secrets || !a.OutTTY {
		return nil
	}
	return a.Confirm("Show the values of Secrets on this terminal?")
}

// apply removes from an object what is not shown.
func (f *shownFields) apply(o *objects.Object) {
	if !f.managed {
		o.HideManagedFields()
	}
	if !f.secrets {
		o.Mask()
	}
}
