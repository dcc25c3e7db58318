package distro

import (
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"
)

// UpgradeBackups returns the directories in which "kubeadm upgrade" has kept the old "manifests", or a copy of the data
// of "etcd", the oldest first. Source: cmd/kubeadm/app/phases/upgrade/staticpods.go.
func UpgradeBackups(root fs.FS, of string) (dirs []string) {
	const tmp = kubernetesFolder + "/tmp"
	entries, _ := fs.ReadDir(root, inRoot(tmp)) // most nodes have none
	for _, entry := range entries {
		if entry.IsDir() && strings.HasPrefix(entry.Name(), "kubeadm-backup-"+of+"-") { // the rest is the time
			dirs = append(dirs, tmp+"/"+entry.Name())
		}
	}
	return dirs
}

// KubeadmDataDir is the data directory that kubeadm writes into the manifest of etcd, unless its configuration has another one.
const KubeadmDataDir = "/var/lib/etcd"

// BeforeUpgrade is what a manifest of etcd said that "kubeadm upgrade" has replaced.
type BeforeUpgrade struct {
	Manifest        string
	Replaced        time.Time
	DataDir, WALDir string // as paths of the node; WALDir is "" without that flag
}

// ResetByUpgrade returns the newest manifest with another data directory that an upgrade has replaced, if etcd now has
// kubeadm's default. Any other directory was chosen by the operator, as for a restore.
func (n Node) ResetByUpgrade(root fs.FS) (before BeforeUpgrade, isFound bool) {
	if n.Etcd.Manager != Kubelet || path.Clean(n.EtcdFlags["data-dir"]) != KubeadmDataDir {
		return before, false
	}
	for _, dir := range slices.Backward(UpgradeBackups(root, "manifests")) {
		manifest := dir + "/etcd.yaml"
		flags, _, _ := (&host{root: root}).readSettings(manifest, programEtcd) // an upgrade that keeps etcd leaves none
		info, err := fs.Stat(root, inRoot(dir))
		if dataDir := path.Clean(flags["data-dir"]); err == nil && path.IsAbs(dataDir) && dataDir != KubeadmDataDir {
			return BeforeUpgrade{manifest, info.ModTime(), dataDir, flags["wal-dir"]}, true
		}
	}
	return before, false
}
