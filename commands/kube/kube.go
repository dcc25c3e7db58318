package kube

import (
	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/nextstep"
	"github.com/etcdkit/etcdkit/objects"
)

// NewCmd returns the group of commands that read Kubernetes' objects.
func NewCmd(a *app.App) *cobra.Command {
	cmd := a.Group("kube", "Read the objects that Kubernetes stores in etcd",
		newKubeGetCmd(a), newKubeDescribeCmd(a), newKubeEventsCmd(a), newKubeResourcesCmd(a), newKubeHistoryCmd(a), newKubeDiffCmd(a),
		newKubeDuCmd(a), newKubeWritersCmd(a), newKubeExtractCmd(a), nextstep.Declare(nextstep.Local, newKubeDecodeCmd(a)))
	cmd.Annotations = app.LikeKubectl()
	cmd.Long = `Reads the objects that Kubernetes stores in etcd, without an API server. Nothing
is ever written to etcd.`
	return cmd
}

// KubectlCommandHint returns what to use in place of a command that only kubectl has, or "".
func KubectlCommandHint(name string) string {
	switch name {
	case "logs", "exec", "attach", "cp", "debug", "port-forward":
		return "containers and their logs are on the nodes, not in etcd. Use kubectl, or crictl on the node if the API server is down. " +
			"To see the node, the container IDs and the last exit code:\n  etcdkit kube describe pod NAME -n NAMESPACE"
	case "apply", "create", "replace":
		return "the kube commands only read; use kubectl " + name + ". To get files for kubectl from a backup:\n" +
			"  etcdkit kube extract DIR --from SOURCE -n NAMESPACE --clean"
	case "edit", "delete", "patch", "scale", "set", "label", "annotate", "cordon", "uncordon", "drain", "taint", "run", "expose":
		return "the kube commands only read, because a write to etcd would bypass validation and finalizers; use kubectl " + name +
			". If the API server fails, check etcd first:\n  etcdkit health"
	case "rollout":
		return "to see how an object changed:\n  etcdkit kube history deployment NAME -n NAMESPACE"
	case "top":
		return "etcd does not store CPU and memory usage. To see what Pods request:\n  etcdkit kube describe nodes"
	case "api-versions", "explain":
		return "to list the stored resources:\n  etcdkit kube api-resources"
	}
	return ""
}

// KubectlFlagHint returns what to use in place of a flag that only kubectl has, or "".
func KubectlFlagHint(name string) string {
	switch name {
	case "kubeconfig", "server":
		return "the kube commands read etcd, not the API server. Select a cluster with --endpoints or --context, or a backup with --from"
	case "verbs":
		return "omit --verbs: every resource that etcd stores can be listed"
	case "chunk-size":
		return "omit --chunk-size: large lists are always read in parts"
	case "template":
		return "to select fields, use kube get with -o jsonpath='{.items[*].metadata.name}' or -o go-template=TEMPLATE"
	}
	return ""
}

// ShownFields selects what is shown of objects.
type ShownFields struct{ secrets, managed bool }

func (f *ShownFields) bind(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.secrets, "show-secrets", false, "show the values of Secrets; asks first if the output is a terminal")
	cmd.Flags().BoolVar(&f.managed, "show-managed-fields", false, "show metadata.managedFields, which say who wrote which field")
}

// confirm asks before the values of Secrets are shown on a terminal.
func (f *ShownFields) confirm(a *app.App) error {
	if !f.secrets || !a.OutTTY {
		return nil
	}
	return a.Confirm("Show the values of Secrets on this terminal?")
}

// Apply removes from an object what is not shown.
func (f *ShownFields) Apply(o *objects.Object) {
	if !f.managed {
		o.HideManagedFields()
	}
	if !f.secrets {
		o.Mask()
	}
}
