// Package staticpod reads and edits the manifests of static pods. It works on their bytes, and opens no file.
package staticpod

import (
	"path"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// AddressAnnotation has the host and the port that an API server of kubeadm advertises.
const AddressAnnotation = "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint"

// Pod is the part of a manifest that etcdkit reads.
type Pod struct {
	Metadata struct {
		Name        string            `json:"name"`
		Namespace   string            `json:"namespace"`
		Annotations map[string]string `json:"annotations"`
	} `json:"metadata"`
	Spec struct {
		Containers      []Container     `json:"containers"`
		Volumes         []Volume        `json:"volumes"`
		SecurityContext SecurityContext `json:"securityContext"`
	} `json:"spec"`
}

// Container is a container of a Pod.
type Container struct {
	Name    string   `json:"name"`
	Image   string   `json:"image"`
	Command []string `json:"command"`
	Args    []string `json:"args"`
	Env     []struct {
		Name, Value string
		ValueFrom   any
	} `json:"env"`
	Mounts    []Mount `json:"volumeMounts"`
	Resources struct {
		Limits, Requests map[string]string
	} `json:"resources"`
	SecurityContext SecurityContext `json:"securityContext"`
}

// SecurityContext has the user of a Pod or a Container.
type SecurityContext struct{ RunAsUser int64 }

// Mount puts a Volume into a Container.
type Mount struct {
	Name      string `json:"name"`
	MountPath string `json:"mountPath"`
	SubPath   string `json:"subPath"`
}

// Volume is a volume of a Pod.
type Volume struct {
	Name     string                      `json:"name"`
	HostPath struct{ Path, Type string } `json:"hostPath"`
	EmptyDir *struct{}                   `json:"emptyDir"`
}

// Parse reads a manifest with the library of the kubelet. Its error can quote a token.
func Parse(raw []byte) (p Pod, err error) {
	err = yaml.Unmarshal(raw, &p)
	return p, err
}

// Container returns the first container with a name.
func (p Pod) Container(name string) (c Container, exists bool) {
	if i := slices.IndexFunc(p.Spec.Containers, func(c Container) bool { return c.Name == name }); i >= 0 {
		return p.Spec.Containers[i], true
	}
	return Container{}, false
}

// Volume returns the volume with a name, or the zero value.
func (p Pod) Volume(name string) Volume {
	if i := slices.IndexFunc(p.Spec.Volumes, func(v Volume) bool { return v.Name == name }); i >= 0 {
		return p.Spec.Volumes[i]
	}
	return Volume{}
}

// Source returns the path on the node that a mount shows, or "" if its volume is of another kind than hostPath.
func (p Pod) Source(m Mount) string {
	if dir := p.Volume(m.Name).HostPath.Path; dir != "" {
		return path.Join(dir, m.SubPath)
	}
	return ""
}

// Runs reports whether the container has the name of a program, or starts it directly.
func (c Container) Runs(program string) bool {
	return c.Name == program || (len(c.Command) > 0 && path.Base(c.Command[0]) == program)
}

// Words returns the command line.
func (c Container) Words() []string { return slices.Concat(c.Command, c.Args) }

// Flags returns the values of each flag in a command line, in their order. It reads --name=value and --name value, also with
// one dash, and skips other words.
func Flags(words []string) map[string][]string {
	flags := map[string][]string{}
	for len(words) > 0 {
		name, value, n := firstFlag(words)
		if name != "" {
			flags[name] = append(flags[name], value)
		}
		words = words[n:]
	}
	return flags
}

// firstFlag parses the flag in the first n words. name is "" for another word.
func firstFlag(words []string) (name, value string, n int) {
	if !strings.HasPrefix(words[0], "-") {
		return "", "", 1
	}
	name, value, hasValue := strings.Cut(strings.TrimLeft(words[0], "-"), "=")
	if !hasValue && len(words) > 1 && !strings.HasPrefix(words[1], "-") {
		return name, words[1], 2
	}
	return name, value, 1
}
