package encryption

import (
	"bytes"
	"errors"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdkit/etcdkit/internal/machine"
)

// This file gives the API server its two flags and its mount: in the manifest, and in the configuration of kubeadm.

const (
	flagFile = "encryption-provider-config"
	// flagReload saves the restarts after the first one.
	flagReload = flagFile + "-automatic-reload"
	volumeName = "encryption"
	program    = "kube-apiserver"

	addressAnnotation = "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint"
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
	d, err := parseDocument(raw)
	if err != nil {
		return m, refuse("the manifest of the API server is invalid")
	}
	m.address = field(d.root, "metadata", "annotations", addressAnnotation).Value
	spec := field(d.root, "spec")
	main := named(field(spec, "containers"), program)
	command := field(main, "command")
	m.flags = map[string]string{}
	isPlain := len(command.Content) > 0 && command.Content[0].Value == program && field(main, "args").Content == nil
	for _, word := range command.Content[min(1, len(command.Content)):] {
		name, value, hasValue := strings.Cut(strings.TrimPrefix(word.Value, "--"), "=")
		m.flags[name] = value
		isPlain = isPlain && (hasValue || name != flagFile)
	}
	if m.address == "" || !isPlain {
		return m, unsupported("the manifest of the API server does not have the form that kubeadm writes")
	}
	for _, owner := range []*yaml.Node{spec, main} {
		if user := field(owner, "securityContext", "runAsUser").Value; user != "" && user != "0" {
			return m, unsupported("the API server does not run as root, so it could not read a file with the mode 0600")
		}
	}
	_, tag, _ := strings.Cut(path.Base(field(main, "image").Value), ":")
	if err := checkVersion("the API server of this node", tag); err != nil {
		return m, err
	}
	for _, flag := range wantedFlags() {
		d.setWord(command, flag)
	}
	if !d.mountInPod(spec, main) {
		return m, otherMount("the manifest of the API server")
	}
	m.edited, err = d.edited()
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

func (d *document) setWord(command *yaml.Node, flag setting) {
	word, found := "--"+flag.name+"="+flag.value, false
	for _, old := range command.Content {
		if strings.HasPrefix(old.Value+"=", "--"+flag.name+"=") {
			d.set(old, word)
			found = true
		}
	}
	if !found {
		d.add(command, text(word))
	}
}

// mountInPod mounts the directory, because a mount of the file would not show its replacement. It reports false if
// another volume is in the way.
func (d *document) mountInPod(spec, main *yaml.Node) bool {
	found := false
	for _, mount := range field(main, "volumeMounts").Content {
		at := path.Clean(field(mount, "mountPath").Value)
		if !machine.IsWithin(at, directory) {
			continue
		}
		source := field(named(field(spec, "volumes"), field(mount, "name").Value), "hostPath", "path").Value
		if at != directory || path.Join(source, field(mount, "subPath").Value) != directory {
			return false
		}
		found = true
	}
	if found || named(field(spec, "volumes"), volumeName).Kind != 0 {
		return found
	}
	d.add(ensure(main, "volumeMounts", yaml.SequenceNode), snippet("mountPath: "+directory+"\nname: "+volumeName+"\nreadOnly: true"))
	d.add(ensure(spec, "volumes", yaml.SequenceNode), snippet("hostPath:\n  path: "+directory+"\n  type: Directory\nname: "+volumeName))
	return true
}

// withEncryption returns a ClusterConfiguration with the flags and the mount, or nil if it has them.
func withEncryption(clusterConfiguration string) ([]byte, error) {
	const where = "the ConfigMap kubeadm-config"
	d, err := parseDocument([]byte(clusterConfiguration))
	if err != nil {
		return nil, unsupported("%s has no valid ClusterConfiguration", where)
	}
	form, isKnown := map[string]yaml.Kind{
		"kubeadm.k8s.io/v1beta3": yaml.MappingNode, "kubeadm.k8s.io/v1beta4": yaml.SequenceNode,
	}[field(d.root, "apiVersion").Value]
	server := ensure(d.root, "apiServer", yaml.MappingNode)
	args, volumes := ensure(server, "extraArgs", form), ensure(server, "extraVolumes", yaml.SequenceNode)
	if !isKnown || server.Kind != yaml.MappingNode || args.Kind != form || volumes.Kind != yaml.SequenceNode {
		return nil, unsupported("%s has neither the form v1beta3 nor v1beta4", where)
	}
	for _, flag := range wantedFlags() {
		value := d.argument(args, flag.name)
		if flag.name == flagFile && value.Value != "" && value.Value != File {
			return nil, unsupported("%s names another --%s than %s", where, flagFile, File)
		}
		d.set(value, flag.value)
	}
	found := false
	for _, volume := range volumes.Content {
		at := path.Clean(field(volume, "mountPath").Value)
		isOurs := at == directory && path.Clean(field(volume, "hostPath").Value) == directory
		if !isOurs && (machine.IsWithin(at, directory) || field(volume, "name").Value == volumeName) {
			return nil, otherMount(where)
		}
		found = found || isOurs
	}
	if !found {
		d.add(volumes, snippet("hostPath: "+directory+"\nmountPath: "+directory+"\nname: "+volumeName+"\npathType: Directory\nreadOnly: true"))
	}
	return d.edited()
}

// argument returns the value of an entry of extraArgs, which it adds if it is missing.
func (d *document) argument(args *yaml.Node, name string) *yaml.Node {
	if args.Kind == yaml.MappingNode {
		return ensure(args, name, yaml.ScalarNode)
	}
	if named(args, name).Kind == 0 {
		d.add(args, snippet("name: "+name))
	}
	return ensure(named(args, name), "value", yaml.ScalarNode)
}

// document is YAML that keeps its comments and its order through an edit.
type document struct {
	whole      yaml.Node
	root       *yaml.Node
	hasChanged bool
}

// parseDocument does not pass on the error of the parser, which can quote a token.
func parseDocument(raw []byte) (*document, error) {
	d := &document{}
	if yaml.Unmarshal(raw, &d.whole) != nil || len(d.whole.Content) == 0 || d.whole.Content[0].Kind != yaml.MappingNode {
		return nil, errors.New("invalid YAML")
	}
	d.root = d.whole.Content[0]
	return d, nil
}

func (d *document) set(n *yaml.Node, value string) {
	if n.Value != value {
		*n, d.hasChanged = *text(value), true
	}
}

func (d *document) add(list, item *yaml.Node) {
	list.Content, d.hasChanged = append(list.Content, item), true
}

// edited returns the new text, or nil if nothing has changed.
func (d *document) edited() ([]byte, error) {
	if !d.hasChanged {
		return nil, nil
	}
	d.root.Style = 0 // the kubelet takes a file that begins with a brace for JSON
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	err := errors.Join(encoder.Encode(&d.whole), encoder.Close())
	return out.Bytes(), err
}

// field returns the value below some keys, or an empty node.
func field(n *yaml.Node, keys ...string) *yaml.Node {
	for _, key := range keys {
		value := &yaml.Node{}
		for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
			if n.Content[i].Value == key {
				value = n.Content[i+1]
			}
		}
		n = value
	}
	return n
}

// named returns the last item of a list with a name, or an empty node.
func named(list *yaml.Node, name string) *yaml.Node {
	for _, item := range slices.Backward(list.Content) {
		if field(item, "name").Value == name {
			return item
		}
	}
	return &yaml.Node{}
}

// ensure returns the value of a key. A missing, null or empty one becomes an empty node of a kind.
func ensure(mapping *yaml.Node, key string, kind yaml.Kind) *yaml.Node {
	value := field(mapping, key)
	if value.Kind == 0 {
		mapping.Content = append(mapping.Content, text(key), value)
	}
	if value.Tag == "!!null" || (value.Value == "" && len(value.Content) == 0) {
		*value = yaml.Node{Kind: kind}
	}
	return value
}

func text(value string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value}
}

// snippet parses a constant mapping.
func snippet(source string) *yaml.Node {
	d, _ := parseDocument([]byte(source)) // it is valid
	return d.root
}
