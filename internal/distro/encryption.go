package distro

import (
	"io/fs"
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
)

const flagEncryption = "encryption-provider-config"

// RestartCommand restarts etcd and the API server of a node, and waits for both.
const RestartCommand = "etcdkit node stop && etcdkit node start"

// EncryptionSteps returns the steps that turn on encryption with a new file, whose last two lines are identity and
// the new provider. It returns nil for a distribution whose way is not known.
func EncryptionSteps(distribution, newFile string) hint.Steps {
	switch distribution {
	case Kubeadm:
		return kubeadmEncryption(newFile)
	case Minikube:
		return minikubeEncryption(newFile)
	}
	return nil
}

// WhereAPIServersRead says where a file must be so that the API servers of a distribution can read it.
func WhereAPIServersRead(distribution string) string {
	if distribution == Minikube {
		return "the file must be in " + minikubeCerts + ", because " + minikubeResets
	}
	return "an API server in a pod needs a mount for the file"
}

// minikubeResets is what StartCluster in pkg/minikube/bootstrapper/kubeadm does.
const minikubeResets = "minikube start deletes all data of the cluster if the API server does not start"

// minikubeEncryption uses the only folder of minikube that the API server's pod mounts. A new --extra-config replaces
// all earlier ones: see updateExistingConfigFromFlags in cmd/minikube/cmd.
func minikubeEncryption(newFile string) hint.Steps {
	const file = minikubeCerts + "/encryption-config.yaml"
	return append(hint.Steps{
		{Why: "on each control-plane node, put that file into the directory that the API server's pod mounts", Command: "(umask 077; set -C; cat " + newFile + " > " + file + ")"},
		{Why: "take a backup, because " + minikubeResets, Command: "etcdkit snapshot save REPO"},
		{
			Why:     "where you run minikube, restart the API server with the file; also repeat each --extra-config of your earlier starts, which this one replaces",
			Command: "minikube start --extra-config=apiserver." + flagEncryption + "=" + file,
		},
	}, UseNewKey(file)...)
}

func kubeadmEncryption(newFile string) hint.Steps {
	const dir = "/etc/kubernetes/encryption"
	const file = dir + "/config.yaml"
	return append(hint.Steps{
		{Why: "copy that file to every control-plane node, and put it in place on each", Command: "(umask 077; set -C; mkdir -p " + dir + "; cat " + newFile + " > " + file + ")"},
		{
			Why: "add the flag and the mount to apiServer in the ClusterConfiguration, where an upgrade keeps them: " +
				"`extraArgs: [{name: " + flagEncryption + ", value: " + file + "}]` (in v1beta3, NAME: VALUE) and " +
				"`extraVolumes: [{name: encryption, hostPath: " + dir + ", mountPath: " + dir + ", readOnly: true}]`",
			Command: "kubectl -n kube-system edit configmap kubeadm-config",
		},
		{
			Why: "on one control-plane node at a time, restart the API server with --" + flagEncryption + ". Like an upgrade, this rewrites the manifests: " +
				"first add your own changes of them to the ClusterConfiguration, or pass your --patches",
			Command: "kubeadm upgrade node phase control-plane --etcd-upgrade=false --certificate-renewal=false",
		},
	}, UseNewKey(file)...)
}

// UseNewKey returns the steps that make the API servers encrypt with the last provider of their file, whose last two
// lines are identity and that provider.
func UseNewKey(file string) hint.Steps {
	return hint.Steps{
		{
			Why:     "only when all API servers know the key, move identity to the last place on each node",
			Command: "sed -i '/- identity:/{$!{h;d}};${/- identity:/!G}' " + file,
		},
		{Why: "restart the API server and etcd, on one node at a time", Command: RestartCommand},
	}
}

// LacksEncryption reports whether the node's API server is known to have no encryption configuration.
func (n Node) LacksEncryption() bool {
	return n.APIFlags["etcd-servers"] != "" && n.EncryptionConfig == ""
}

// HasUnloadedEncryption reports whether the node's API server has started without its encryption configuration,
// or before the last change of that file.
func (n Node) HasUnloadedEncryption(root fs.FS) bool {
	info, err := fs.Stat(root, inRoot(n.EncryptionConfig))
	if n.APIFlags[flagEncryption] == "" || err != nil {
		return false
	}
	h := &host{root: root}
	return slices.ContainsFunc(h.running(), func(p process) bool {
		if p.program != programAPIServer || apiAddress(p.flags) != n.APIAddress {
			return false
		}
		start, isKnown := p.Start()
		isOutdated := isKnown && info.ModTime().After(start) && !p.flags.IsOn(flagEncryption+"-automatic-reload")
		return p.flags[flagEncryption] == "" || isOutdated
	})
}
