package distro

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// Pod is a pod of a StatefulSet that runs a member.
type Pod struct {
	Name, StatefulSet string
	Namespace         string // "" if unknown
}

// PodOf returns the pod of a member, or nil. Such a pod has the host name SET-N.SERVICE.NAMESPACE.svc.
// A machine can have a name that begins in the same way, so the short form counts only inside Kubernetes.
func PodOf(peerURLs []string, getenv func(string) string) *Pod {
	for _, u := range peerURLs {
		labels := strings.Split(parseURL(u).Hostname(), ".")
		name := regexp.MustCompile(`^([a-z0-9][a-z0-9-]*)-[0-9]+$`).FindStringSubmatch(labels[0])
		switch {
		case name == nil:
		case slices.Index(labels, "svc") == 3:
			return &Pod{Name: name[0], StatefulSet: name[1], Namespace: labels[2]}
		case len(labels) == 2 && getenv("KUBERNETES_SERVICE_HOST") != "":
			return &Pod{Name: name[0], StatefulSet: name[1]}
		}
	}
	return nil
}

// Kubectl returns the words of a command for the namespace of the pod.
func (p Pod) Kubectl(args ...string) []string {
	if p.Namespace == "" {
		return append([]string{"kubectl"}, args...)
	}
	return append([]string{"kubectl", "-n", p.Namespace}, args...)
}

// ToJoin says how to start the pod as a member that was just added. Its failed starts may have
// written the old member ID to its volume.
func (p Pod) ToJoin() string {
	return "start the pod " + p.Name + " with an empty volume, from another terminal\n" +
		"1. turn rolling updates off until it has a vote, so that no other pod restarts:" +
		hint.Command(p.Kubectl("patch", "statefulset", p.StatefulSet, "-p", `{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}`)...) +
		"\n2. set --initial-cluster-state to existing; if it is not set as a flag:" +
		hint.Command(p.Kubectl("set", "env", "statefulset/"+p.StatefulSet, "ETCD_INITIAL_CLUSTER_STATE=existing")...) +
		"\n3. delete the pod and its claim, whose name ends with " + p.Name + ":" +
		hint.Command(p.Kubectl("delete", "pvc/CLAIM", "pod/"+p.Name)...)
}
