package distro

import (
	"io/fs"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
)

const flagEncryption = "encryption-provider-config"

// EncryptCommand encrypts the Secrets of a kubeadm cluster, and finishes a change of their key.
const EncryptCommand = "etcdkit secrets encrypt"

// EncryptionSetup says how the API servers of a distribution get their first encryption configuration.
type EncryptionSetup struct {
	File string     // where it belongs on each node
	Load hint.Steps // restart the API servers with that file
	YAML string     // what the first of these steps adds in an editor, if anything
}

// EncryptionSetupOf returns the zero value for a distribution whose way is not known.
func EncryptionSetupOf(distribution string) EncryptionSetup {
	switch distribution {
	case Kubeadm:
		return kubeadmEncryption()
	case Minikube:
		return minikubeEncryption()
	}
	return EncryptionSetup{}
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
func minikubeEncryption() EncryptionSetup {
	const file = minikubeCerts + "/encryption-config.yaml"
	return EncryptionSetup{File: file, Load: hint.Steps{
		{Why: "take a backup, because " + minikubeResets, Command: "etcdkit snapshot save REPO"},
		{
			Why:     "where you run minikube, restart the API server with the file; also repeat each --extra-config of your earlier starts, which this one replaces",
			Command: "minikube start --extra-config=apiserver." + flagEncryption + "=" + file,
		},
	}}
}

func kubeadmEncryption() EncryptionSetup {
	const dir = "/etc/kubernetes/encryption"
	const file = dir + "/config.yaml"
	// The lines have the indentation of the ConfigMap in the editor.
	const settings = `      extraArgs:
      - name: ` + flagEncryption + `
        value: ` + file + `
      extraVolumes:
      - name: encryption
        hostPath: ` + dir + `
        mountPath: ` + dir + `
        readOnly: true`
	return EncryptionSetup{File: file, YAML: settings, Load: hint.Steps{
		{
			Why: "add the flag and the mount to the ClusterConfiguration, where an upgrade keeps them: paste the lines below under apiServer, and delete the {} after it. " +
				"If one of the two lists exists, add only its entry. In v1beta3, an entry of extraArgs has the form NAME: VALUE",
			Command: "kubectl -n kube-system edit configmap kubeadm-config",
		},
		{
			Why: "on one control-plane node at a time, restart the API server with --" + flagEncryption + ". Like an upgrade, this rewrites the manifests: " +
				"first add your own changes of them to the ClusterConfiguration, or pass your --patches",
			Command: "kubeadm upgrade node phase control-plane --etcd-upgrade=false --certificate-renewal=false",
		},
	}}
}

// UseNewKey returns the steps that make the API servers encrypt with the last provider of their file, whose last two
// lines are identity and that provider.
func UseNewKey(file string) hint.Steps {
	return hint.Steps{
		{
			Why:     "only then move identity to the last place, on each control-plane node",
			Command: "sed -i '/- identity:/{$!{h;d}};${/- identity:/!G}' " + hint.ShellLine(file),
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
	servers, changed := n.encryptingServers(root)
	return slices.ContainsFunc(servers, func(p process) bool {
		start, isKnown := p.Start()
		isOutdated := isKnown && changed.After(start) && !p.flags.IsOn(flagEncryption+"-automatic-reload")
		return p.flags[flagEncryption] == "" || isOutdated
	})
}

// HasLoadedEncryption reports whether the node's API server runs, and has started with its encryption configuration
// after the last change of that file. An automatic reload does not count, because it may be late or may have failed.
func (n Node) HasLoadedEncryption(root fs.FS) bool {
	servers, changed := n.encryptingServers(root)
	return len(servers) > 0 && !slices.ContainsFunc(servers, func(p process) bool {
		start, isKnown := p.Start()
		return !isKnown || changed.After(start) || p.flags[flagEncryption] != n.APIFlags[flagEncryption]
	})
}

// encryptingServers returns the processes of the node's API server if it has an encryption configuration, and when that file last changed.
func (n Node) encryptingServers(root fs.FS) (servers []process, changed time.Time) {
	info, err := fs.Stat(root, inRoot(n.EncryptionConfig))
	if n.APIFlags[flagEncryption] == "" || err != nil {
		return nil, changed
	}
	h := &host{root: root}
	for _, p := range h.running() {
		if p.program == programAPIServer && apiAddress(p.flags) == n.APIAddress {
			servers = append(servers, p)
		}
	}
	return servers, info.ModTime()
}
