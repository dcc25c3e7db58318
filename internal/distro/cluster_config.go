package distro

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// extraArgs are the flags that kubeadm adds to a program: a mapping in v1beta3, and a list in v1beta4.
type extraArgs Settings

// UnmarshalYAML implements yaml.Unmarshaler.
func (a *extraArgs) UnmarshalYAML(node *yaml.Node) error {
	*a = extraArgs{}
	if node.Kind == yaml.MappingNode {
		return node.Decode((*map[string]string)(a))
	}
	var list []struct{ Name, Value string }
	err := node.Decode(&list)
	for _, arg := range list {
		(*a)[arg.Name] = arg.Value
	}
	return err
}

// Dropped is what the manifests of a node have, and "kubeadm upgrade" would drop.
type Dropped struct {
	DataDir, InsteadOfDataDir string   // both are "" if the data directory stays
	APIFlags                  []string // the names of the flags for encryption
}

// DroppedByUpgrade compares the manifests of a node with the ClusterConfiguration of kubeadm-config. It finds nothing if
// that is not understood.
func (n Node) DroppedByUpgrade(root fs.FS, clusterConfiguration string) (dropped Dropped) {
	var stored struct {
		Kind      string
		APIServer struct {
			ExtraArgs extraArgs `yaml:"extraArgs"`
		} `yaml:"apiServer"`
		Etcd struct {
			External any
			Local    struct {
				DataDir   string    `yaml:"dataDir"`
				ExtraArgs extraArgs `yaml:"extraArgs"`
			}
		}
	}
	if yaml.Unmarshal([]byte(clusterConfiguration), &stored) != nil || stored.Kind != "ClusterConfiguration" {
		return dropped
	}
	h, local := &host{root: root}, stored.Etcd.Local
	used, planned := n.EtcdFlags["data-dir"], cmp.Or(local.ExtraArgs["data-dir"], local.DataDir, KubeadmDataDir)
	isKubeadms := n.Etcd.Manager == Kubelet && stored.Etcd.External == nil && used != ""
	if isKubeadms && !h.isSameDir(used, planned) && !h.isPatched(programEtcd, used) {
		dropped.DataDir, dropped.InsteadOfDataDir = used, planned
	}
	for _, flag := range []string{flagEncryption, flagEncryption + "-automatic-reload"} {
		isUsed := n.APIServer.Manager == Kubelet && n.APIFlags.IsFlag(flag) && n.APIFlags[flag] != "false"
		if isUsed && stored.APIServer.ExtraArgs[flag] == "" && !h.isPatched(programAPIServer, flag) {
			dropped.APIFlags = append(dropped.APIFlags, "--"+flag)
		}
	}
	return dropped
}

// isSameDir also follows links and bind mounts.
func (h *host) isSameDir(a, b string) bool {
	first, err := fs.Stat(h.root, inRoot(a))
	second, otherErr := fs.Stat(h.root, inRoot(b))
	return path.Clean(a) == path.Clean(b) || (err == nil && otherErr == nil && os.SameFile(first, second))
}

// isPatched reports whether a patch for a program has a text. kubeadm does not store where its patches are, so this
// looks where they usually are.
func (h *host) isPatched(program, text string) bool {
	patches := h.glob(kubernetesFolder + "/*patches*/" + program + "*")
	return slices.ContainsFunc(patches, func(file string) bool {
		raw, _ := h.read(file) // kubeadm could not read it either
		return strings.Contains(string(raw), text)
	})
}
