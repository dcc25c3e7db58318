package distro

import "io/fs"

// UsualDataDir returns where a distribution keeps the data of etcd, or "". Unlike Node.DataDir, the folder need not
// exist: operators move it away before a restore.
func UsualDataDir(root fs.FS, name string) string {
	for _, d := range distributions() {
		if d.name == name {
			return d.describe(&host{root: root}).defaults.DataDir
		}
	}
	return ""
}
