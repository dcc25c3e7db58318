package extract

import (
	"slices"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// clean removes what belongs to the stored object and not to its description, so that an
// API server accepts it as a new one. docs/reference/extract.md has a table of the changes.
func (x *extraction) clean(k kube.Key, o *objects.Object) {
	f := &o.Fields
	switch k.GroupResource() {
	case "services":
		cleanService(o)
	case "pods":
		cleanPod(f)
	case "jobs.batch":
		cleanJob(f)
	case "clusterroles.rbac.authorization.k8s.io":
		if f.Get("aggregationRule") != nil {
			remove(f, "rules") // of other ClusterRoles
		}
	case "serviceaccounts":
		remove(f, "secrets")
	case "namespaces":
		remove(f, "spec", "finalizers")
	case "secrets":
		if textAt(*f, "type") == "kubernetes.io/service-account-token" {
			remove(f, "data")
			remove(f, "metadata", "annotations", "kubernetes.io/service-account.uid")
		}
	case "persistentvolumeclaims":
		x.cleanClaim(k, f)
	case "persistentvolumes":
		x.cleanVolume(k, f)
	}
	x.cleanMeta(k, f)
	r := x.catalog[k.GroupResource()]
	if !r.Custom || r.HasStatus {
		remove(f, "status")
	}
	if unknown := 0; !r.Custom {
		o.Fields, _ = prune(o.Fields, &unknown).(objects.Fields)
		if unknown > 0 {
			x.report.problem(k, output.Count(unknown, "field")+" that this version of etcdkit does not know")
		}
	}
}

// cleanMeta cleans what all kinds have in common.
func (x *extraction) cleanMeta(k kube.Key, f *objects.Fields) {
	if f.Get("metadata", "ownerReferences") != nil {
		x.report.Owned++
	}
	for _, name := range []string{
		"uid", "resourceVersion", "generation", "creationTimestamp", "selfLink", "clusterName", "managedFields",
		"deletionTimestamp", "deletionGracePeriodSeconds", "ownerReferences",
	} {
		remove(f, "metadata", name)
	}
	remove(f, "metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration")
	filter(f, func(item any) bool { name, _ := item.(string); return isSystemFinalizer(name) }, "metadata", "finalizers")
	if others, _ := f.Get("metadata", "finalizers").([]any); len(others) > 0 {
		kept := Finalizers{Object: nameOf(k)}
		for _, item := range others {
			name, _ := item.(string)
			kept.Names = append(kept.Names, name)
		}
		x.report.Finalizers = append(x.report.Finalizers, kept)
	}
}

// isSystemFinalizer reports whether Kubernetes adds a finalizer itself where it is needed.
func isSystemFinalizer(name string) bool {
	return slices.Contains([]string{
		"foregroundDeletion", "orphan", "kubernetes.io/pv-protection", "kubernetes.io/pvc-protection", "kubernetes.io/vac-protection",
		"batch.kubernetes.io/job-tracking", "service.kubernetes.io/load-balancer-cleanup", "resource.kubernetes.io/delete-protection",
		"customresourcecleanup.apiextensions.k8s.io",
	}, name)
}

// cleanJob removes the selector and the labels that the API server generates from the UID.
func cleanJob(f *objects.Fields) {
	if manual, _ := f.Get("spec", "manualSelector").(bool); manual {
		return
	}
	remove(f, "spec", "selector")
	for _, label := range []string{"controller-uid", "job-name", "batch.kubernetes.io/controller-uid", "batch.kubernetes.io/job-name"} {
		remove(f, "metadata", "labels", label)
		remove(f, "spec", "template", "metadata", "labels", label)
	}
}
