package extract

import (
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/objects"
)

// Reasons to omit an object, because the cluster creates it again or must not get it.
const (
	byController = "created by their controllers"
	byService    = "created for their Services"
	byPod        = "created for their Pods"
	bySystem     = "created by the control plane and the nodes"
	mirrorPod    = "mirrors of static Pods"
	finished     = "finished"
	shortLived   = "short-lived"
	oldVolume    = "replaced by new volumes"
)

// leftOutByName returns why an object is omitted whatever it contains, or "".
func leftOutByName(k kube.Key) string {
	switch k.GroupResource() {
	case "events", "events.events.k8s.io", "leases.coordination.k8s.io", "leasecandidates.coordination.k8s.io":
		return shortLived
	case "certificatesigningrequests.certificates.k8s.io", "podcertificaterequests.certificates.k8s.io":
		return shortLived
	case "nodes", "csinodes.storage.k8s.io", "volumeattachments.storage.k8s.io", "csistoragecapacities.storage.k8s.io",
		"resourceslices.resource.k8s.io", "ipaddresses.networking.k8s.io", "storageversions.internal.apiserver.k8s.io":
		return bySystem
	case "configmaps":
		ofSystem := k.Name == "extension-apiserver-authentication" || k.Name == "kube-apiserver-legacy-service-account-token-tracking"
		if k.Name == "kube-root-ca.crt" || (k.Namespace == "kube-system" && ofSystem) {
			return bySystem
		}
	case "servicecidrs.networking.k8s.io":
		if k.Name == "kubernetes" { // from the flags of the API servers
			return bySystem
		}
	case "services", "endpoints", "endpointslices.discovery.k8s.io":
		if k.Namespace == "default" && k.Name == "kubernetes" { // has the addresses of the API servers
			return bySystem
		}
	}
	return ""
}

// leftOut returns why a decoded object is omitted, or "".
func (x *extraction) leftOut(k kube.Key, o *objects.Object) string {
	meta := o.Meta()
	switch k.GroupResource() {
	case "pods":
		if _, mirror := meta.Annotations["kubernetes.io/config.mirror"]; mirror {
			return mirrorPod
		}
		if phase := textAt(o.Fields, "status", "phase"); phase == "Succeeded" || phase == "Failed" {
			return finished
		}
		return x.origin.recreated(meta)
	case "jobs.batch":
		if isFinished(o) {
			return finished
		}
		return x.origin.recreated(meta)
	case "replicasets.apps", "controllerrevisions.apps", "workloads.scheduling.k8s.io", "podgroups.scheduling.k8s.io":
		return x.origin.recreated(meta)
	case "persistentvolumeclaims", "resourceclaims.resource.k8s.io":
		if ofPod(meta) {
			return byPod
		}
	case "endpoints":
		return x.origin.selected(k.Namespace, k.Name)
	case "endpointslices.discovery.k8s.io":
		if reason := x.origin.selected(k.Namespace, meta.Labels["kubernetes.io/service-name"]); reason != "" {
			return reason
		}
		return x.origin.recreated(meta) // from Endpoints
	case "apiservices.apiregistration.k8s.io":
		if meta.Labels["kube-aggregator.kubernetes.io/automanaged"] != "" {
			return bySystem
		}
	case "persistentvolumes":
		if x.NewVolumes && o.Fields.Get("spec", "claimRef") != nil {
			return oldVolume
		}
	}
	return ""
}

func isFinished(job *objects.Object) bool {
	for _, c := range listAt(job.Fields, "status", "conditions") {
		if typ := textAt(c, "type"); (typ == "Complete" || typ == "Failed") && textAt(c, "status") == "True" {
			return true
		}
	}
	return false
}

// origin knows what creates other objects.
type origin struct {
	controllers map[string]controller // by UID
	services    map[string]bool       // those with a selector, as "namespace/name"
}

// controller is an object of a built-in kind that creates other objects.
type controller struct {
	owner     string // UID of the object that controls this one, or ""
	extracted bool
}

// recreated returns byController if the object that controls an object will exist again:
// it is in the extract, or is itself created by one that is.
func (o *origin) recreated(m *objects.Meta) string {
	owner := controlledBy(m)
	for range 5 { // a CronJob, a Job and a Pod are three
		c, known := o.controllers[owner]
		if !known {
			return ""
		}
		if c.extracted {
			return byController
		}
		owner = c.owner
	}
	return ""
}

// selected returns byService if a Service selects the Pods behind its endpoints.
func (o *origin) selected(namespace, service string) string {
	if o.services[namespace+"/"+service] {
		return byService
	}
	return ""
}

// controlledBy returns the UID of the owner that controls an object, or "".
func controlledBy(m *objects.Meta) string {
	for _, owner := range m.Owners {
		if owner.Controller {
			return owner.UID
		}
	}
	return ""
}

// ofPod reports whether a claim exists only as long as a Pod, as those of ephemeral volumes
// do. A new Pod refuses the claim of an old one.
func ofPod(m *objects.Meta) bool {
	return slices.ContainsFunc(m.Owners, func(owner objects.Owner) bool {
		return owner.Controller && (owner.Kind == "Pod" || owner.Kind == "PodGroup")
	})
}

// isOrigin reports whether a resource creates other objects.
func isOrigin(k kube.Key) bool {
	switch k.GroupResource() {
	case "deployments.apps", "replicasets.apps", "statefulsets.apps", "daemonsets.apps", "replicationcontrollers",
		"jobs.batch", "cronjobs.batch", "services", "endpoints":
		return true
	}
	return false
}

// findOrigins reads the controllers and Services in the selected namespaces. An object that
// cannot be read is reported later.
func (x *extraction) findOrigins(ctx context.Context) error {
	x.origin = origin{controllers: make(map[string]controller), services: make(map[string]bool)}
	want := func(k kube.Key) bool { return isOrigin(k) && x.inNamespaces(k.Namespace) }
	return x.source.each(ctx, want, func(item *objects.Item) error {
		if item.Err != nil {
			return nil
		}
		if item.GroupResource() == "services" {
			o, err := x.decoder.Decode(item.Name, item.Value)
			if err != nil {
				return nil
			}
			selector, _ := o.Fields.Get("spec", "selector").(objects.Fields)
			x.origin.services[item.Namespace+"/"+item.Name] = len(selector) > 0
			return nil
		}
		if m, err := objects.ReadMeta(item.Name, item.Value); err == nil && m.UID != "" {
			extracted := x.selects(item.Key) && x.Labels.Matches(m.Labels)
			x.origin.controllers[m.UID] = controller{controlledBy(m), extracted}
		}
		return nil
	})
}
