package extract

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/objects"
)

// serve gives an object an API version that API servers serve. It returns why that is
// impossible, or "".
func serve(d *objects.Decoder, o *objects.Object, r objects.Resource, resource string) string {
	_, version, inGroup := strings.Cut(o.APIVersion, "/")
	if !inGroup {
		version = o.APIVersion
	}
	switch {
	case r.GroupResource.Resource == "":
		if strings.HasSuffix(resource, ".openshift.io") { // served by OpenShift's own API servers
			return ""
		}
		return "it cannot be applied: its kind is unknown and has no CustomResourceDefinition"
	case resource == "customresourcedefinitions.apiextensions.k8s.io":
		convertDefinition(o)
		return ""
	case slices.Contains(r.Served, version) && (r.Custom || isStable(version)):
		rename(o, r.Group, version)
		return ""
	case r.Custom && r.Converted:
		return "it cannot be applied: version " + version + " is not served, and only a webhook can convert it"
	}
	for _, served := range r.Served {
		if r.Custom || fitsVersion(d, o, apiVersion(r.Group, served)) {
			rename(o, r.Group, served)
			return ""
		}
	}
	if slices.Contains(r.Served, version) {
		return ""
	}
	return "it cannot be applied: Kubernetes no longer serves " + o.APIVersion
}

// isStable reports whether API servers serve a version by default.
func isStable(version string) bool {
	return !strings.Contains(version, "alpha") && !strings.Contains(version, "beta")
}

func apiVersion(group, version string) string {
	if group == "" {
		return version
	}
	return group + "/" + version
}

func rename(o *objects.Object, group, version string) {
	o.APIVersion = apiVersion(group, version)
	set(&o.Fields, "apiVersion", o.APIVersion)
}

// fitsVersion reports whether an API version has all fields of an object.
func fitsVersion(d *objects.Decoder, o *objects.Object, apiVersion string) bool {
	renamed := slices.Clone(o.Fields)
	set(&renamed, "apiVersion", apiVersion)
	remove(&renamed, "status")
	text, err := renamed.MarshalJSON()
	if err != nil {
		return false
	}
	again, err := d.Decode("", text)
	if err != nil {
		return false
	}
	unknown := 0
	prune(again.Fields, &unknown)
	return unknown == 0
}
