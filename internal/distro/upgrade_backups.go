package distro

import (
	"io/fs"
	"strings"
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
