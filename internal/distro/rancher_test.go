package distro_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/internal/distro"
)

// Without the variable, the script finds no pod, and the next step moves the data of a running etcd.
func TestRKE2IsStoppedInItsOwnDataDirectory(t *testing.T) {
	t.Parallel()
	root := fstest.MapFS{"etc/rancher/rke2/config.yaml": {Data: []byte("data-dir: /data/rke2\n")}}
	for _, name := range []string{"server-ca.crt", "client.crt", "client.key"} {
		root["data/rke2/server/tls/etcd/"+name] = &fstest.MapFile{Data: []byte("pem")}
	}
	node, err := distro.Discover(root, "rke2")
	if want := "RKE2_DATA_DIR=/data/rke2 rke2-killall.sh"; err != nil || node.Advice.Stop != want {
		t.Errorf("got %q, %v; want %q", node.Advice.Stop, err, want)
	}
}

func TestTheDataDirectoryOfK3sInItsUnit(t *testing.T) {
	t.Parallel()
	for _, unit := range []string{"Environment=K3S_DATA_DIR=/data/k3s\nExecStart=/bin/k3s server", "ExecStart=/bin/k3s server --data-dir /data/k3s"} {
		root := fstest.MapFS{"etc/systemd/system/k3s.service": {Data: []byte("[Service]\n" + unit)}}
		for _, name := range []string{"server-ca.crt", "client.crt", "client.key"} {
			root["data/k3s/server/tls/etcd/"+name] = &fstest.MapFile{Data: []byte("pem")}
		}
		node, err := distro.Discover(root, "k3s")
		steps := slices.Concat(node.Advice.Encrypt, node.Advice.Rewrite, node.Advice.Restore).String()
		if !strings.Contains(steps, "mv -T /data/k3s/server/cred ") || !strings.Contains(node.Advice.Replace.String(), "member remove") {
			t.Errorf("%s: the steps leave newer credentials, or the old member:\n%s\n%s", unit, steps, node.Advice.Replace)
		}
		for _, command := range []string{"enable", "status", "rotate-keys", "k3s server"} {
			if !strings.Contains(strings.ReplaceAll(steps, "=", " "), command+" --data-dir /data/k3s") {
				t.Errorf("%s: %s lacks the directory (%v):\n%s", unit, command, err, steps)
			}
		}
	}
}

func filesOf(texts map[string]string) fstest.MapFS {
	root := fstest.MapFS{}
	for name, text := range texts {
		root[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return root
}

func TestEachPlaceOfTheDataDirectoryOfRKE2(t *testing.T) {
	t.Parallel()
	const unit, service = "etc/systemd/system/rke2-server.service", "[Service]\nExecStart=/bin/rke2 server"
	for name, files := range map[string]map[string]string{
		"a variable":          {unit: service + "\nEnvironmentFile=-/etc/default/%N", "etc/default/rke2-server": "RKE2_DATA_DIR=/data"},
		"a drop-in":           {"etc/rancher/rke2/config.yaml": "data-dir: /old", "etc/rancher/rke2/config.yaml.d/9.yml": "data-dir: /data"},
		"another file":        {unit: service + " --config /srv/c.yaml", "srv/c.yaml": "data-dir: /data"},
		"a file's variable":   {unit: service + "\nEnvironment=RKE2_CONFIG_FILE=/srv/c.yaml", "srv/c.yaml.d/1.yaml": "data-dir: /data"},
		"a flag and all else": {unit: service + " -d /data\nEnvironment=RKE2_DATA_DIR=/old", "etc/rancher/rke2/config.yaml": "data-dir: /old"},
	} {
		for _, file := range []string{"tls/etcd/server-ca.crt", "tls/etcd/client.crt", "tls/etcd/client.key", "token"} {
			files["data/server/"+file] = "text"
		}
		if node, err := distro.Discover(filesOf(files), ""); err != nil || !slices.Contains(node.Files, "/data/server/token") {
			t.Errorf("%s: got %q, %v", name, node.Files, err)
		}
	}
}

func TestARestoreNamesTheFileThatHasTheServer(t *testing.T) {
	t.Parallel()
	const certs, dropIn = "var/lib/rancher/rke2/server/tls/etcd/", "etc/rancher/rke2/config.yaml.d/50-rancher.yaml"
	root := filesOf(map[string]string{certs + "server-ca.crt": "", certs + "client.crt": "", certs + "client.key": "", dropIn: `{"server": "https://a:9345"}`})
	if node, err := distro.Discover(root, ""); !strings.Contains(node.Advice.Restore.String(), "remove `server:` from /"+dropIn+",") {
		t.Errorf("got %v:\n%s", err, node.Advice.Restore)
	}
}

func TestDatastoresWithoutAMember(t *testing.T) {
	t.Parallel()
	const config, database = "etc/rancher/k3s/config.yaml", "postgres://k3s:hunter2@db/k3s"
	const k3s, k0s = "unix:///var/lib/rancher/k3s/server/kine.sock", "unix:///run/k0s/kine/kine.sock:2379"
	for name, tc := range map[string]struct {
		files    map[string]string
		endpoint string
	}{
		"a database":             {map[string]string{config: "datastore-endpoint: " + database}, k3s},
		"a database in the unit": {map[string]string{"etc/systemd/system/k3s.service": "Environment=K3S_DATASTORE_ENDPOINT=" + database}, k3s},
		"an external etcd":       {map[string]string{config: "datastore-endpoint: https://u:hunter2@e1:2379,https://e2:2379"}, "https://e1:2379"},
		"k0s":                    {map[string]string{"etc/k0s/k0s.yaml": "spec:\n  storage:\n    type: kine\n"}, k0s},
		"a single k0s":           {map[string]string{"etc/systemd/system/k0scontroller.service": "ExecStart=/bin/k0s controller --single=true"}, k0s},
	} {
		node, err := distro.Discover(filesOf(tc.files), "")
		kine, isKine := errors.AsType[*distro.Kine](err)
		if isKine {
			node = kine.Node
		}
		all := fmt.Sprint(node, err)
		hasAdviceForMembers := node.Advice.Replace != nil || node.Advice.Restore != nil
		if isKine != strings.HasPrefix(tc.endpoint, "unix") || !slices.Contains(node.Endpoints, tc.endpoint) || hasAdviceForMembers || strings.Contains(all, "hunter2") {
			t.Errorf("%s: got %s", name, strings.ReplaceAll(all, "hunter2", "THE PASSWORD"))
		}
	}
}
