package extract

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/objects"
)

// cleanClaim makes a claim bind to its old volume again, or request a new one.
func (x *extraction) cleanClaim(k kube.Key, f *objects.Fields) {
	forgetBinding(f)
	if !x.NewVolumes {
		return
	}
	if textAt(*f, "spec", "volumeName") != "" {
		x.report.EmptyClaims = append(x.report.EmptyClaims, k.Namespace+"/"+k.Name)
	}
	remove(f, "spec", "volumeName")
	remove(f, "metadata", "annotations", "volume.kubernetes.io/selected-node")
}

// cleanVolume reserves a volume for the claim that had it, whose UID will be a new one.
func (x *extraction) cleanVolume(k kube.Key, f *objects.Fields) {
	forgetBinding(f)
	remove(f, "spec", "claimRef", "uid")
	remove(f, "spec", "claimRef", "resourceVersion")
	v := Volume{Name: k.Name, ReclaimPolicy: textAt(*f, "spec", "persistentVolumeReclaimPolicy"), Handle: volumeHandle(*f)}
	if name := textAt(*f, "spec", "claimRef", "name"); name != "" {
		v.Claim = textAt(*f, "spec", "claimRef", "namespace") + "/" + name
	}
	x.report.Volumes = append(x.report.Volumes, v)
}

// releaseSteps returns the commands that let retained volumes accept their claims, which get new UIDs. They change only a
// volume that is Released: one that is Bound would lose its claim.
func releaseSteps(volumes []Volume) (steps []string) {
	for _, v := range volumes {
		if v.ReclaimPolicy != "Retain" || v.Claim == "" {
			continue
		}
		phase := hint.ShellLine("kubectl", "get", "pv/"+v.Name, "--ignore-not-found", "-o", "jsonpath={.status.phase}")
		patch := hint.ShellLine("kubectl", "patch", "pv/"+v.Name, "--type", "merge", "-p", `{"spec":{"claimRef":{"uid":null,"resourceVersion":null}}}`)
		steps = append(steps, fmt.Sprintf(`[ "$(%s)" != Released ] || %s`, phase, patch))
	}
	return steps
}

func forgetBinding(f *objects.Fields) {
	remove(f, "metadata", "annotations", "pv.kubernetes.io/bind-completed")
	remove(f, "metadata", "annotations", "pv.kubernetes.io/bound-by-controller")
}

// volumeHandle describes the disk of a volume, such as "csi ebs.csi.aws.com vol-0123".
func volumeHandle(volume objects.Fields) string {
	spec, _ := volume.Get("spec").(objects.Fields)
	for _, f := range spec {
		source, ok := f.Value.(objects.Fields)
		if !ok || slices.Contains([]string{"capacity", "claimRef", "nodeAffinity"}, f.Name) {
			continue
		}
		words := []string{f.Name}
		for _, part := range source {
			if s, ok := part.Value.(string); ok && s != "" && part.Name != "fsType" && part.Name != "type" {
				words = append(words, s)
			}
		}
		return strings.Join(words, " ")
	}
	return ""
}
