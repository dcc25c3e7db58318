package encryption

import (
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/staticpod"
)

// This file gives the API server its two flags and its mount: in the manifest, and in the configuration of kubeadm.

const (
	flagFile = "encryption-provider-config"
	// flagReload saves the restarts after the first one.
	flagReload = flagFile + "-automatic-reload"
	volumeName = "encryption"
	program    = "kube-apiserver"

	// firstMinor is the first release of Kubernetes 1 that reports the hash of its configuration.
	firstMinor = 34
)

type setting struct{ name, value string }

func wantedFlags() []setting { return []setting{{flagFile, File}, {flagReload, "true"}} }

// manifest is the static pod of an API server.
type manifest struct {
	address string // the host and port that it advertises
	flags   map[string]string
	// edited is its text with the flags and the mount, or nil if it has them.
	edited []byte
}

// parseManifest refuses a manifest that it cannot edit safely, and then still returns what it has read.
func parseManifest(raw []byte) (m manifest, err error) {
	pod, err := staticpod.Parse(raw)
	d, documentErr := staticpod.ParseDocument(raw)
	if err != nil || documentErr != nil { // the error can quote a token
		return m, refuse("the manifest of the API server is invalid")
	}
	main, _ := pod.Container(program) // without one, it has no command
	m.address, m.flags = pod.Metadata.Annotations[staticpod.AddressAnnotation], map[string]string{}
	for name, values := range staticpod.Flags(main.Words()) {
		m.flags[name] = values[len(values)-1]
	}
	isPlain := len(main.Command) > 0 && main.Command[0] == program && len(main.Args) == 0 && !slices.Contains(main.Command, "--"+flagFile)
	if m.address == "" || !isPlain {
		return m, unsupported("the manifest of the API server does not have the form that kubeadm writes")
	}
	if pod.Spec.SecurityContext.RunAsUser != 0 || main.SecurityContext.RunAsUser != 0 {
		return m, unsupported("the API server does not run as root, so it could not read a file with the mode 0600")
	}
	_, tag, _ := strings.Cut(path.Base(main.Image), ":")
	if err := checkVersion("the API server of this node", tag); err != nil {
		return m, err
	}
	for _, flag := range wantedFlags() {
		d.SetFlag(program, flag.name, "", flag.value)
	}
	if !mountInPod(d, pod, main) {
		return m, otherMount("the manifest of the API server")
	}
	m.edited, err = editedText(d)
	return m, err
}

// checkVersion refuses a version of Kubernetes, such as v1.33.4, that is known to be too old.
func checkVersion(whose, version string) error {
	found := regexp.MustCompile(`^v1\.(\d{1,3})\.`).FindStringSubmatch(version)
	if found == nil {
		return nil
	}
	if minor, _ := strconv.Atoi(found[1]); minor < firstMinor { // it has only digits
		return unsupported("%s has Kubernetes 1.%d, and only 1.%d and later prove which keys they have loaded", whose, minor, firstMinor)
	}
	return nil
}

func otherMount(where string) error {
	return unsupported("%s has a volume with the name %s, or below %s, that does not mount that directory at the same path", where, volumeName, directory)
}

// mountInPod mounts the directory, because a mount of the file would not show its replacement. It reports false if
// another volume is in the way.
func mountInPod(d *staticpod.Document, pod staticpod.Pod, main staticpod.Container) bool {
	found := false
	for _, mount := range main.Mounts {
		at := path.Clean(mount.MountPath)
		if !machine.IsWithin(at, directory) {
			continue
		}
		if at != directory || pod.Source(mount) != directory {
			return false
		}
		found = true
	}
	if found || pod.Volume(volumeName).Name != "" {
		return found
	}
	d.MountDirectory(program, volumeName, directory)
	return true
}

// withEncryption returns a ClusterConfiguration with the flags and the mount, or nil if it has them.
func withEncryption(clusterConfiguration string) ([]byte, error) {
	const where = "the ConfigMap kubeadm-config"
	d, err := staticpod.ParseDocument([]byte(clusterConfiguration))
	if err != nil {
		return nil, unsupported("%s has no valid ClusterConfiguration", where)
	}
	form, isKnown := map[string]yaml.Kind{
		"kubeadm.k8s.io/v1beta3": yaml.MappingNode, "kubeadm.k8s.io/v1beta4": yaml.SequenceNode,
	}[staticpod.Field(d.Root, "apiVersion").Value]
	server := staticpod.Ensure(d.Root, "apiServer", yaml.MappingNode)
	args, volumes := staticpod.Ensure(server, "extraArgs", form), staticpod.Ensure(server, "extraVolumes", yaml.SequenceNode)
	if !isKnown || server.Kind != yaml.MappingNode || args.Kind != form || volumes.Kind != yaml.SequenceNode {
		return nil, unsupported("%s has neither the form v1beta3 nor v1beta4", where)
	}
	for _, flag := range wantedFlags() {
		value := argument(d, args, flag.name)
		if flag.name == flagFile && value.Value != "" && value.Value != File {
			return nil, unsupported("%s names another --%s than %s", where, flagFile, File)
		}
		d.Set(value, flag.value)
	}
	found := false
	for _, volume := range volumes.Content {
		at := path.Clean(staticpod.Field(volume, "mountPath").Value)
		isOurs := at == directory && path.Clean(staticpod.Field(volume, "hostPath").Value) == directory
		if !isOurs && (machine.IsWithin(at, directory) || staticpod.Field(volume, "name").Value == volumeName) {
			return nil, otherMount(where)
		}
		found = found || isOurs
	}
	if !found {
		d.Add(volumes, staticpod.Snippet("hostPath: "+directory+"\nmountPath: "+directory+"\nname: "+volumeName+"\npathType: Directory\nreadOnly: true"))
	}
	return editedText(d)
}

// argument returns the value of an entry of extraArgs, which it adds if it is missing.
func argument(d *staticpod.Document, args *yaml.Node, name string) *yaml.Node {
	if args.Kind == yaml.MappingNode {
		return staticpod.Ensure(args, name, yaml.ScalarNode)
	}
	if staticpod.Named(args, name).Kind == 0 {
		d.Add(args, staticpod.Snippet("name: "+name))
	}
	return staticpod.Ensure(staticpod.Named(args, name), "value", yaml.ScalarNode)
}

// editedText returns the new text of a document, or nil if nothing has changed.
func editedText(d *staticpod.Document) ([]byte, error) {
	if !d.HasChanged() {
		return nil, nil
	}
	return d.Bytes()
}
