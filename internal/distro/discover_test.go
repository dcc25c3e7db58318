package distro_test

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/internal/distro"
)

const etcdManifest = `apiVersion: v1
kind: Pod
metadata: {name: etcd, namespace: kube-system}
spec:
  containers:
  - command:
    - etcd
    - --advertise-client-urls=https://10.0.0.5:2379
    - --data-dir=/mnt/etcd
    - --listen-client-urls=https://127.0.0.1:2379,https://10.0.0.5:2379
    name: etcd
`

const apiServerManifest = `apiVersion: v1
kind: Pod
spec:
  containers:
  - command:
    - kube-apiserver
    - --etcd-prefix=kube/
    - --encryption-provider-config
    - /etc/kubernetes/enc.yaml
    - --anonymous-auth=false
    name: kube-apiserver
`

const kubesprayEnv = `# Environment file for etcd
ETCD_DATA_DIR=/var/lib/etcd
ETCD_ADVERTISE_CLIENT_URLS=https://10.0.0.5:2379
ETCD_LISTEN_CLIENT_URLS=https://10.0.0.5:2379,https://127.0.0.1:2379
ETCD_TRUSTED_CA_FILE=/etc/ssl/etcd/ssl/ca.pem
ETCD_CERT_FILE=/etc/ssl/etcd/ssl/member-n1.pem
ETCD_KEY_FILE=/etc/ssl/etcd/ssl/member-n1-key.pem
# CLI settings
ETCDCTL_ENDPOINTS=https://127.0.0.1:2379
ETCDCTL_CACERT=/etc/ssl/etcd/ssl/ca.pem
ETCDCTL_CERT="/etc/ssl/etcd/ssl/admin-n1.pem"
export ETCDCTL_KEY=/etc/ssl/etcd/ssl/admin-n1-key.pem
`

// node is a node's tree: files by name, empty unless their text follows on the next lines.
// NAME.{crt,key} stands for both files, and NAME -> TARGET for a link.
func node(files ...string) fstest.MapFS {
	tree := fstest.MapFS{}
	for _, f := range files {
		name, text, _ := strings.Cut(f, "\n")
		if pair, ok := strings.CutSuffix(name, ".{crt,key}"); ok {
			tree[pair+".crt"], tree[pair+".key"] = &fstest.MapFile{}, &fstest.MapFile{}
		} else if link, target, ok := strings.Cut(name, " -> "); ok {
			tree[link] = &fstest.MapFile{Data: []byte(target), Mode: fs.ModeSymlink}
		} else {
			tree[name] = &fstest.MapFile{Data: []byte(text)}
		}
	}
	return tree
}

// process returns the files of a process in the network of the reader.
func process(pid, uid, line string, environ ...string) []string {
	dir, args := "proc/"+pid, strings.Fields(line)
	return []string{
		dir + "/comm\n" + args[0] + "\n", dir + "/status\nName:\tx\nUid:\t" + uid + "\t0\n",
		dir + "/cmdline\n" + strings.Join(args, "\x00") + "\x00", dir + "/environ\n" + strings.Join(environ, "\x00"),
		dir + "/ns/net -> net:[1]", "proc/self/ns/net -> net:[1]",
	}
}

// summary returns what was found, one line for each field that is set.
func summary(n distro.Node) string {
	var lines []string
	add := func(name string, values ...string) {
		if text := strings.TrimSpace(strings.Join(values, " ")); text != "" {
			lines = append(lines, name+" "+text)
		}
	}
	add(n.Name, n.Endpoints...)
	add("tls", n.TLS.CACert, n.TLS.Cert)
	if n.LocalURL != n.Endpoints[0] {
		add("local", cmp.Or(n.LocalURL, "none"))
	}
	add("metrics", n.MetricsURLs...)
	add("data", n.DataDir)
	add("others", n.Others...)
	add("prefixes", n.KeyPrefixes...)
	add("encryption", n.EncryptionConfig)
	add("files", n.Files...)
	return strings.Join(lines, "\n")
}

const (
	pki       = "etc/kubernetes/pki/"
	manifests = "etc/kubernetes/manifests/"
	openshift = "etc/kubernetes/static-pod-resources/"
)

// withFlags returns the manifest of the API server with more flags.
func withFlags(flags ...string) string {
	return strings.Replace(apiServerManifest, "    - --anon", "    - "+strings.Join(flags, "\n    - ")+"\n    - --anon", 1)
}

func TestDiscover(t *testing.T) {
	for name, tc := range map[string]struct {
		files []string
		want  string
	}{
		"kubeadm, refined by its manifests": {
			[]string{pki + "etcd/ca.crt", pki + "etcd/healthcheck-client.{crt,key}", manifests + "etcd.yaml\n" + etcdManifest, manifests + "kube-apiserver.yaml\n" + apiServerManifest, "etc/kubernetes/enc.yaml"},
			`kubeadm https://127.0.0.1:2379
			tls /etc/kubernetes/pki/etcd/ca.crt /etc/kubernetes/pki/etcd/healthcheck-client.crt
			metrics http://127.0.0.1:2381
			data /mnt/etcd
			prefixes /kube
			encryption /etc/kubernetes/enc.yaml
			files /etc/kubernetes/pki /etc/kubernetes/manifests /etc/kubernetes/enc.yaml`,
		},
		"kubeadm with an external etcd has no local member": {
			[]string{pki + "etcd/ca.crt", pki + "apiserver-etcd-client.{crt,key}", "var/lib/etcd/old", manifests + "kube-apiserver.yaml\n" + withFlags("--etcd-servers=https://10.0.1.1:2379,https://10.0.1.2:2379")},
			`kubeadm https://10.0.1.1:2379 https://10.0.1.2:2379
			tls /etc/kubernetes/pki/etcd/ca.crt /etc/kubernetes/pki/apiserver-etcd-client.crt
			local none
			prefixes /kube
			encryption /etc/kubernetes/enc.yaml
			files /etc/kubernetes/pki /etc/kubernetes/manifests`,
		},
		"kubeadm with another certificatesDir, and volumes at other paths": {
			[]string{"opt/pki/etcd/ca.crt", "opt/pki/etcd/healthcheck-client.{crt,key}", manifests + "etcd.yaml\n" + strings.Replace(etcdManifest, "    name: etcd\n",
				"    - --trusted-ca-file=/opt/pki/etcd/ca.crt\n    name: etcd\n    volumeMounts: [{name: d, mountPath: /mnt}]\n  volumes: [{name: d, hostPath: {path: /disk}}]\n", 1)},
			`kubeadm https://127.0.0.1:2379
			tls /opt/pki/etcd/ca.crt /opt/pki/etcd/healthcheck-client.crt
			metrics http://127.0.0.1:2381
			data /disk/etcd
			files /opt/pki /etc/kubernetes/manifests`,
		},
		"k3s with its own directory, on IPv6": {
			[]string{
				"etc/rancher/k3s/config.yaml\ndata-dir: /data/k3s\ncluster-init: true\n", "data/k3s/server/tls/etcd/server-ca.crt", "data/k3s/server/tls/etcd/client.{crt,key}",
				"data/k3s/server/token", "data/k3s/server/cred/encryption-config.json",
				"data/k3s/server/db/etcd/config\nlisten-client-urls: https://[::1]:2379,https://[fd00::5]:2379\nlisten-metrics-urls: http://[::1]:2381\nsnapshot-count: 10000\n",
			},
			`k3s https://[::1]:2379
			tls /data/k3s/server/tls/etcd/server-ca.crt /data/k3s/server/tls/etcd/client.crt
			metrics http://[::1]:2381
			data /data/k3s/server/db/etcd
			encryption /data/k3s/server/cred/encryption-config.json
			files /data/k3s/server/token /etc/rancher/k3s/config.yaml /data/k3s/server/cred/encryption-config.json`,
		},
		"k0s with its own directory, and the flags of its API server": {
			append(process("7", "998", "kube-apiserver --etcd-servers=https://127.0.0.1:2379 --encryption-provider-config=/k/enc.yaml"),
				"etc/systemd/system/k0scontroller.service\n[Service]\nExecStart=/usr/local/bin/k0s \"controller\" \\\n\t\"--data-dir=/k\"\n", "k/pki/etcd/ca.crt", "k/pki/apiserver-etcd-client.{crt,key}", "k/etcd/member"),
			`k0s https://127.0.0.1:2379
			tls /k/pki/etcd/ca.crt /k/pki/apiserver-etcd-client.crt
			data /k/etcd
			encryption /k/enc.yaml
			files /k/pki /etc/systemd/system/k0scontroller.service`,
		},
		"kOps up to 1.21, with the data directory of the main cluster": {
			slices.Concat([]string{pki + "kube-apiserver/etcd-ca.crt", pki + "kube-apiserver/etcd-client.{crt,key}"},
				process("7", "0", "etcd", "ETCD_DATA_DIR=/mnt/events/data/a", "ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:4002"),
				process("8", "0", "etcd", "ETCD_DATA_DIR=/mnt/main/data/b", "ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:4001")),
			`kops https://127.0.0.1:4001
			tls /etc/kubernetes/pki/kube-apiserver/etcd-ca.crt /etc/kubernetes/pki/kube-apiserver/etcd-client.crt
			data /mnt/main/data/b
			others https://127.0.0.1:4002
			files /etc/kubernetes/pki/kube-apiserver`,
		},
		"OpenShift needs the newest revision of each static pod": {
			[]string{
				openshift + "etcd-certs/configmaps/etcd-serving-ca/ca-bundle.crt", openshift + "etcd-certs/secrets/etcd-all-certs/etcd-peer-n1.{crt,key}",
				openshift + "etcd-pod-9/x", openshift + "etcd-pod-10/x", openshift + "kube-apiserver-pod-3/secrets/encryption-config/encryption-config",
			},
			`openshift https://localhost:2379
			tls /` + openshift + `etcd-certs/configmaps/etcd-serving-ca/ca-bundle.crt /` + openshift + `etcd-certs/secrets/etcd-all-certs/etcd-peer-n1.crt
			metrics https://localhost:9978
			prefixes /kubernetes.io /openshift.io
			encryption /` + openshift + `kube-apiserver-pod-3/secrets/encryption-config/encryption-config
			files /` + openshift + `kube-apiserver-pod-3 /` + openshift + `etcd-pod-10`,
		},
		"kubespray keeps the local member, although the API server has all": {
			[]string{
				"etc/etcd.env\n" + kubesprayEnv, "etc/etcd-events.env\nETCD_LISTEN_CLIENT_URLS=https://10.0.0.5:2383,https://127.0.0.1:2383\n",
				"etc/ssl/etcd/ssl/ca.pem", "etc/ssl/etcd/ssl/admin-n1.pem", "etc/ssl/etcd/ssl/admin-n1-key.pem",
				manifests + "kube-apiserver.yaml\n" + withFlags("--etcd-servers=https://10.0.0.3:2379,https://10.0.0.5:2379"),
			},
			`kubespray https://127.0.0.1:2379
			tls /etc/ssl/etcd/ssl/ca.pem /etc/ssl/etcd/ssl/admin-n1.pem
			data /var/lib/etcd
			others https://127.0.0.1:2383
			prefixes /kube
			encryption /etc/kubernetes/enc.yaml
			files /etc/etcd.env /etc/etcd-events.env /etc/ssl/etcd/ssl`,
		},
		"a package's variables, saved on Windows": {
			[]string{"etc/etcd/etcd.conf\n\ufeffETCD_DATA_DIR=\"/var/lib/etcd/default.etcd\"\r\nETCD_LISTEN_CLIENT_URLS=\"http://localhost:2379\"\r\n"},
			`etcd.conf http://localhost:2379
			data /var/lib/etcd/default.etcd
			files /etc/etcd/etcd.conf`,
		},
		"variables that name a YAML file": {
			[]string{"etc/default/etcd\nETCD_CONFIG_FILE=/opt/e.conf", "opt/ca", "opt/s.{crt,key}", "opt/e.conf\nlisten-client-urls: https://10.0.0.5:2379\nclient-transport-security: {trusted-ca-file: /opt/ca, cert-file: /opt/s.crt, key-file: /opt/s.key}"},
			`default https://10.0.0.5:2379
			tls /opt/ca /opt/s.crt
			files /etc/default/etcd /opt/ca /opt/s.crt /opt/s.key`,
		},
		"a package's certificates and keys, without those that are missing": {
			[]string{"pki/ca", "pki/peer.{crt,key}", "pki/jwt.{crt,key}", "pki/other.key", "etc/default/etcd\nETCD_LISTEN_CLIENT_URLS=http://10.0.0.5:2379\n" +
				"ETCD_PEER_TRUSTED_CA_FILE=/pki/ca\nETCD_PEER_CERT_FILE=/pki/peer.crt\nETCD_PEER_KEY_FILE=/pki/peer.key\nETCD_PEER_CRL_FILE=/pki/gone\n" +
				"ETCD_AUTH_TOKEN=jwt,pub-key=/pki/jwt.crt,priv-key=/pki/jwt.key,sign-method=RS256"},
			`default http://10.0.0.5:2379
			files /etc/default/etcd /pki/ca /pki/peer.crt /pki/peer.key /pki/jwt.crt /pki/jwt.key`,
		},
		"the keys that the unit of an API server names": {
			[]string{"ssl/ca", "ssl/sa.key", "ssl/old.pub", "ssl/sa.pub", "ssl/other.key", "ssl/api.{crt,key}", "etc/systemd/system/kube-apiserver.service\n[Service]\n" +
				"ExecStart=/usr/bin/kube-apiserver --etcd-servers=http://e1:2379 --service-account-signing-key-file=/ssl/sa.key --service-account-key-file /ssl/old.pub " +
				"--service-account-key-file=/ssl/sa.pub --client-ca-file=/ssl/ca --tls-sni-cert-key=/ssl/api.crt,/ssl/api.key:a.example,b.example --audit-log-path=/ssl/other.key"},
			`running http://e1:2379
			local none
			files /etc/systemd/system/kube-apiserver.service /ssl/sa.key /ssl/sa.pub /ssl/old.pub /ssl/ca /ssl/api.crt /ssl/api.key`,
		},
		"only the manifest of an API server, which a shell starts": {
			[]string{"ssl/ca", "ssl/n.{crt,key}", manifests + "kube-apiserver.manifest\nspec: {containers: [{name: kube-apiserver, command: [/bin/sh, -c, " +
				"'exec kube-apiserver --etcd-servers=https://e1:2379 --etcd-servers-overrides=/events#https://e1:2383;https://e2:2383 --etcd-cafile=/ssl/ca --etcd-certfile=/ssl/n.crt --etcd-keyfile /ssl/n.key']}]}"},
			`running https://e1:2379
			tls /ssl/ca /ssl/n.crt
			local none
			others https://e1:2383`,
		},
		"only a process, beside a k3s with SQLite": {
			append(process("7", "999", "etcd --name n1 --listen-client-urls http://10.0.0.5:2379"), "proc/7/cwd -> /srv/etcd", "var/lib/rancher/k3s/server/db/state.db"),
			`running http://10.0.0.5:2379
			data /srv/etcd/n1.etcd`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			want := strings.ReplaceAll(tc.want, "\t", "")
			for _, by := range []string{"", strings.Fields(want)[0]} {
				got, err := distro.Discover(node(tc.files...), by)
				if err != nil {
					t.Fatalf("Discover(%q): %v", by, err)
				}
				if summary(got) != want {
					t.Errorf("Discover(%q) found\n%s\nwant\n%s", by, summary(got), want)
				}
			}
		})
	}
}

func TestNamesOfEarlierReleasesStillWork(t *testing.T) {
	for name := range strings.FieldsSeq("k3s rke2 k0s openshift kops minikube kubeadm kubespray etcd.conf default") {
		if _, err := distro.Discover(node(), name); !errors.Is(err, distro.ErrNothingFound) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestK3sWithSQLiteIsNamed(t *testing.T) {
	const server = "var/lib/rancher/k3s/server/"
	_, err := distro.Discover(node(server+"tls/etcd/server-ca.crt", server+"tls/etcd/client.{crt,key}", server+"db/state.db"), "")
	if err == nil || !strings.Contains(err.Error(), "state.db") {
		t.Errorf("got %v", err)
	}
}

func TestMetricsAreOnTheHostOfEachMember(t *testing.T) {
	n := distro.Node{Name: "k3s", LocalURL: "https://127.0.0.1:2379", MetricsURLs: []string{"http://[::1]:2381"}}
	for clientURL, want := range map[string]string{
		"127.0.0.1:2379": "http://[::1]:2381", "https://10.0.0.6:2379": "http://10.0.0.6:2381", "https://127.0.0.1:2383": "",
	} {
		if got := strings.Join(n.MetricsOf(clientURL), " "); got != want {
			t.Errorf("%s: got %q, want %q", clientURL, got, want)
		}
	}
}

func TestDiscoverFindsNothing(t *testing.T) {
	for name, root := range map[string]fs.FS{
		"on an empty node":             node(),
		"where a key is missing":       node("etc/kubernetes/pki/etcd/ca.crt", "etc/kubernetes/pki/etcd/server.crt"),
		"in a file that sets nothing":  node("etc/default/etcd\n# ETCD_NAME=\"hostname\"\n"),
		"on a worker of a k3s cluster": node("var/lib/rancher/k3s/agent/client-ca.crt"),
		"in a person's process":        node(process("7", "1000", "etcd --data-dir /srv/e")...),
		"in an experiment":             node(process("7", "0", "etcd --data-dir /tmp/e")...),
		"in a process that is ending":  node(append(process("7", "0", "etcd --data-dir /tmp/e"), "proc/7/cmdline\n")...),
		"in a proxy":                   node(process("7", "0", "etcd grpc-proxy start")...),
		"in another network":           node(append(process("7", "0", "etcd --data-dir /srv/e"), "proc/7/ns/net -> net:[2]")...),
		"if a tunnel has the default port": node(append(process("7", "0", "etcd --data-dir /srv/e --listen-client-urls http://127.0.0.1:4001"),
			"proc/net/tcp\n 0: 0100007F:094B 00000000:0000 0A 00000000:00000000 00:00000000 00000000 0 0 4711")...),
	} {
		t.Run(name, func(t *testing.T) {
			if got, err := distro.Discover(root, ""); !errors.Is(err, distro.ErrNothingFound) {
				t.Errorf("got %+v, %v", got, err)
			}
		})
	}
	if _, err := distro.Discover(node(), "windows"); err == nil || !strings.Contains(err.Error(), "kubeadm") {
		t.Errorf("an unknown layout: %v, want those that are known", err)
	}
}

func TestDiscoverSaysWhatItMayNotRead(t *testing.T) {
	if os.Geteuid() == 0 {
		// Root may read anything, so the tree says no instead.
		root := denied{node("etc/kubernetes/pki/etcd/ca.crt", "etc/kubernetes/pki/etcd/server.crt", "etc/kubernetes/pki/etcd/server.key")}
		if _, err := distro.Discover(root, ""); err == nil || !strings.Contains(err.Error(), "server.key") {
			t.Errorf("got %v, want an error about server.key", err)
		}
		return
	}
	dir := t.TempDir()
	pki := filepath.Join(dir, "etc/kubernetes/pki/etcd")
	if err := os.MkdirAll(pki, 0o700); err != nil {
		t.Fatal(err)
	}
	for file, mode := range map[string]fs.FileMode{"ca.crt": 0o600, "server.crt": 0o600, "server.key": 0o000} {
		if err := os.WriteFile(filepath.Join(pki, file), nil, mode); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := distro.Discover(os.DirFS(dir), ""); err == nil || !strings.Contains(err.Error(), "server.key") {
		t.Errorf("got %v, want an error about server.key", err)
	}
}

// denied is a tree whose private keys may not be read.
type denied struct{ fs.FS }

func (d denied) Open(name string) (fs.File, error) {
	if strings.HasSuffix(name, ".key") {
		if _, err := fs.Stat(d.FS, name); err == nil {
			return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrPermission}
		}
	}
	return d.FS.Open(name)
}

func FuzzDiscoverFiles(f *testing.F) {
	f.Add([]byte(etcdManifest), []byte(kubesprayEnv))
	f.Add([]byte("spec: {containers: [{command: [etcd, --]}]}"), []byte("=\n\"\nA=\"\n"))
	f.Fuzz(func(t *testing.T, manifest, env []byte) {
		root := node("etc/kubernetes/pki/etcd/ca.crt", "etc/kubernetes/pki/etcd/server.crt", "etc/kubernetes/pki/etcd/server.key")
		root["etc/kubernetes/manifests/etcd.yaml"] = &fstest.MapFile{Data: manifest}
		root["etc/etcd.env"] = &fstest.MapFile{Data: env}
		for _, name := range []string{"kubeadm", "kubespray"} {
			if found, err := distro.Discover(root, name); err == nil && len(found.Endpoints) == 0 {
				t.Errorf("%s: found no endpoint and no error: %+v", name, found)
			}
		}
	})
}
