package distro

import (
	"fmt"
	"testing"
	"testing/fstest"
)

func TestWhatAnUpgradeWouldDrop(t *testing.T) {
	t.Parallel()
	const kind, nothing = "kind: ClusterConfiguration\n", "{  []}"
	const dataDir, reload = "etcd: {local: {dataDir: /mnt/etcd/}}\n", flagEncryption + "-automatic-reload"
	n := Node{
		Etcd: Service{Manager: Kubelet}, EtcdFlags: parseFlags([]string{"--data-dir=/mnt/etcd"}),
		APIServer: Service{Manager: Kubelet}, APIFlags: parseFlags([]string{"--" + flagEncryption + "=/e", "--" + reload + "=true"}),
	}
	patches := fstest.MapFS{
		"etc/kubernetes/patches/etcd+json.yaml":      {Data: []byte("/mnt/etcd")},
		"etc/kubernetes/patches/kube-apiserver.yaml": {Data: []byte(reload)},
	}
	for name, tc := range map[string]struct {
		stored, want string
		files        fstest.MapFS
	}{
		"defaults":      {stored: kind, want: "{/mnt/etcd /var/lib/etcd [--" + flagEncryption + " --" + reload + "]}"},
		"patches":       {stored: kind, want: nothing, files: patches},
		"not readable":  {want: nothing},
		"v1beta3":       {stored: kind + dataDir + "apiServer: {extraArgs: {" + flagEncryption + ": /e, " + reload + ": 'true'}}", want: nothing},
		"v1beta4":       {stored: kind + dataDir + "apiServer: {extraArgs: [{name: " + flagEncryption + ", value: /e}]}", want: "{  [--" + reload + "]}"},
		"external etcd": {stored: kind + "etcd: {external: {}}", want: "{  [--" + flagEncryption + " --" + reload + "]}"},
	} {
		if got := fmt.Sprint(n.DroppedByUpgrade(tc.files, tc.stored)); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}
