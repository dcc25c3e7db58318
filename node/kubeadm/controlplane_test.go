//go:build unix

package kubeadm

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// These tests play the part of kubeadm and of the API server. The tests of real nodes run both.

const (
	encFile    = "/etc/kubernetes/enc/enc.yaml"
	aesKey     = "0123456789abcdef"
	secretKey  = "/registry/secrets/shop/db"
	configMaps = "/registry/configmaps/kube-system/"
	cluster    = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.34.3\ncontrolPlaneEndpoint: api:6443\n"
)

// plainManifest has the parts of kubeadm's manifest that depend on the node.
func plainManifest(component, name, address string) string {
	flags := map[string]string{
		etcdPod:   "--name=NAME --initial-advertise-peer-urls=https://IP:2380 --data-dir=/var/lib/etcd --initial-cluster=NAME=https://IP:2380 --listen-client-urls=https://127.0.0.1:2379,https://IP:2379",
		apiServer: "--advertise-address=IP --allow-privileged=true --tls-cert-file=/etc/kubernetes/pki/apiserver.crt",
	}[component]
	var dataMount, dataVolume string
	if component == etcdPod {
		dataMount = "    - {name: data, mountPath: /var/lib/etcd}\n"
		dataVolume = "  - {name: data, hostPath: {path: /var/lib/etcd}}\n"
	}
	return strings.NewReplacer("NAME", name, "IP", address).Replace(`metadata:
  annotations:
    kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint: IP:6443
spec:
  containers:
  - name: ` + component + `
    command:
    - ` + strings.Join(strings.Fields(component+" "+flags), "\n    - ") + `
    livenessProbe: {httpGet: {host: IP}}
    volumeMounts:
    - {name: certs, mountPath: /etc/kubernetes/pki}
` + dataMount + `  volumes:
` + dataVolume + `  - {name: certs, hostPath: {path: /etc/kubernetes/pki, type: DirectoryOrCreate}}
`)
}

func encryptionWith(providers ...string) string {
	return "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n- resources: [secrets, configmaps]\n  providers:\n  - " + strings.Join(providers, "\n  - ") + "\n"
}

func aesgcm(name string) string {
	return "aesgcm: {keys: [{name: " + name + ", secret: " + base64.StdEncoding.EncodeToString([]byte(aesKey)) + "}]}"
}

func encrypt(key, value string) string {
	block, _ := aes.NewCipher([]byte(aesKey))
	gcm, _ := cipher.NewGCMWithRandomNonce(block)
	return "k8s:enc:aesgcm:v1:key1:" + string(gcm.Seal(nil, nil, []byte(value), []byte(key)))
}

// world is a backup of the node cp1 at 10.0.0.1, with encryption that was turned on by hand, and the new machine cp4.
type world struct {
	keyspace.Source
	files, keys, machine map[string]string
	version, address     string
	dryRunFolder         string // below the one that kubeadm is given
	calls                []string
	config               string // of the last call
}

func newWorld() *world {
	w := &world{files: map[string]string{}, keys: map[string]string{}, machine: map[string]string{}, version: "v1.34.1\n", address: "10.0.0.4"}
	for name := range strings.FieldsSeq("ca.crt ca.key sa.key sa.pub front-proxy-ca.crt front-proxy-ca.key etcd/ca.crt etcd/ca.key apiserver.crt etcd/peer.key") {
		w.files[home+"/pki/"+name] = name
	}
	for _, name := range components()[:3] {
		w.files[manifestOf(name)] = plainManifest(name, "cp1", "10.0.0.1")
	}
	w.files[encFile] = encryptionWith(aesgcm("key1"), "identity: {}")
	w.addFlags(apiServer, "--encryption-provider-config", "/enc/enc.yaml")
	w.addMount("/etc/kubernetes/enc", "/enc", "DirectoryOrCreate")
	w.setConfigMap("kubeadm-config", "ClusterConfiguration", cluster)
	w.setConfigMap("kubelet-config", "kubelet", "maxPods: 200\n")
	w.setConfigMap("kube-proxy", "config.conf", "mode: nftables")
	w.keys[secretKey] = encrypt(secretKey, `{"apiVersion":"v1","kind":"Secret"}`)
	return w
}

func (w *world) edit(component, old, text string) {
	w.files[manifestOf(component)] = strings.Replace(w.files[manifestOf(component)], old, text, 1)
}

func (w *world) addFlags(component string, words ...string) {
	w.edit(component, "    livenessProbe", "    - "+strings.Join(words, "\n    - ")+"\n    livenessProbe")
}

func (w *world) addMount(outside, inside, kind string) {
	w.edit(apiServer, "  volumes:\n", fmt.Sprintf("    - {name: %[1]s, mountPath: %[1]s}\n  volumes:\n  - {name: %[1]s, hostPath: {path: %s, type: %s}}\n", inside, outside, kind))
}

func (w *world) setConfigMap(name, field, text string) {
	w.keys[configMaps+name] = fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","data":{%q:%q}}`, field, text)
}

func (w *world) Each(_ context.Context, r keyspace.Range, fn func(*keyspace.Record) error) (_ int64, err error) {
	for _, key := range slices.Sorted(maps.Keys(w.keys)) {
		if r.Contains([]byte(key)) {
			err = errors.Join(err, fn(&keyspace.Record{Key: []byte(key), Value: []byte(w.keys[key])}))
		}
	}
	return 1, err
}

func (w *world) kubeadm(_ context.Context, variables []string, args ...string) (string, error) {
	if args[0] == "version" {
		return w.version, nil
	}
	config, err := os.ReadFile(args[len(args)-1])
	w.config, w.calls = string(config), append(w.calls, strings.Join(args, " "))
	_, dir, _ := strings.Cut(variables[0], "=")
	dir = filepath.Join(dir, w.dryRunFolder)
	err = errors.Join(err, os.MkdirAll(dir, 0o700))
	for _, name := range components() {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name+".yaml"), []byte(plainManifest(name, "cp4", w.address)), 0o600))
	}
	return "", err
}

func (w *world) prepare(t *testing.T) (*ControlPlane, error) {
	t.Helper()
	fileOf := func(name, content string) bundle.File {
		return bundle.File{Name: name[1:], Mode: 0o640, Content: []byte(content), Owner: bundle.Owner{UID: os.Getuid(), GID: os.Getgid()}}
	}
	root, b := t.TempDir(), Backup{Keys: w, ToJSON: func(_ string, value []byte) ([]byte, error) { return value, nil }}
	for name, content := range w.files {
		b.Files = append(b.Files, fileOf(name, content))
	}
	for name, content := range w.machine {
		if err := fileOf(name, content).Install(root); err != nil {
			t.Fatal(err)
		}
	}
	return Prepare(t.Context(), b, Options{Root: machine.Root(root), Scratch: t.TempDir(), Program: w.kubeadm})
}

func TestTheNewNodeKeepsWhatWasSetByHand(t *testing.T) {
	t.Parallel()
	w := newWorld()
	w.addFlags(apiServer, "--service-account-issuer=https://10.0.0.1:6443 # for old tokens", "--etcd-servers=https://10.0.0.1:2379,https://110.0.0.1:2379")
	w.edit(apiServer, "    - --allow-privileged=true\n", "")
	w.addFlags(etcdPod, "--force-new-cluster", "--listen-metrics-urls", "http://10.0.0.1:2381")
	w.edit(etcdPod, "--initial-cluster=", "--initial-cluster=cp0=https://10.0.0.9:2380,")
	c, err := w.prepare(t)
	if err != nil {
		t.Fatal(err)
	}
	wantEdits := []string{"etcd: --listen-metrics-urls", "kube-apiserver: --encryption-provider-config, --etcd-servers, --service-account-issuer, no --allow-privileged, mount /enc"}
	if !slices.Equal(c.Edits, wantEdits) || !c.HasEncryptedSecrets || len(c.Manifests()) != 4 {
		t.Errorf("edits %q, want %q, encrypted Secrets and four manifests", c.Edits, wantEdits)
	}
	if n, err := c.Node(); err != nil || n.MemberName != "cp4" || n.DataDir != c.local("/var/lib/etcd") || n.PeerURLs[0] != "https://10.0.0.4:2380" {
		t.Errorf("the new node is %+v, %v", n, err)
	}
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprintf("%s %s %s", c.Manifests(), w.config, w.calls)
	for _, want := range []string{
		"--name=cp4", "--initial-cluster=cp4=https://10.0.0.4:2380\n", "--listen-metrics-urls=http://10.0.0.4:2381", "{host: 10.0.0.4}", "endpoint: 10.0.0.4:6443",
		"issuer=https://10.0.0.1:6443 # for old tokens", "https://10.0.0.4:2379,https://110.0.0.1:2379", "mountPath: /enc",
		"advertiseAddress: 10.0.0.4", "\n---\n" + cluster, "\n---\nmaxPods: 200", "\n---\nmode: nftables", "control-plane,addon,upload-config/kubeadm,",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in\n%s", want, got)
		}
	}
	if strings.Contains(got, "force-new-cluster") || strings.Count(got, "10.0.0.1") != 2 {
		t.Errorf("settings of the old member are left:\n%s", got)
	}
}

func TestAnIPv6AddressIsMoved(t *testing.T) {
	t.Parallel()
	if got := (move{from: "fd00::1", to: "fd00::4"}).address("https://[fd00::1]:2379,https://[fd00::11]:2379"); got != "https://[fd00::4]:2379,https://[fd00::11]:2379" {
		t.Error(got)
	}
}

func TestOnlySharedFilesArePlaced(t *testing.T) {
	t.Parallel()
	w := newWorld()
	w.files["/etc/hosts"], w.machine[encFile] = "not mounted", encryptionWith(aesgcm("key2"), aesgcm("key1"))
	c, err := w.prepare(t)
	if err != nil {
		t.Fatal(err)
	}
	if c.exists(home + "/pki") {
		t.Error("Prepare has changed the machine")
	}
	if err := errors.Join(c.PlaceFiles(), c.PlaceFiles()); err != nil {
		t.Fatal(err)
	}
	for file := range w.files {
		info, err := os.Stat(c.local(file))
		if want := file == encFile || slices.Contains(c.sharedKeys(), file); want != (err == nil) || (want && info.Mode() != 0o640) {
			t.Errorf("%s: %v, %v; want it in place: %t", file, info, err, want)
		}
	}
	if content, _ := os.ReadFile(c.local(encFile)); string(content) != w.machine[encFile] {
		t.Error("a file of the machine was replaced")
	}
}

func TestWhatPrepareFindsInAdvance(t *testing.T) {
	t.Parallel()
	audit := func(w *world) {
		w.addMount("/etc/audit", "/audit", "DirectoryOrCreate")
		w.addFlags(apiServer, "--audit-policy-file=/audit/policy.yaml", "--audit-log-path=/audit/log", "--etcd-prefix=/registry")
	}
	for name, tc := range map[string]struct {
		change func(w *world)
		want   string
	}{
		"nothing":              {func(*world) {}, "missing []"},
		"no kube-proxy":        {func(w *world) { delete(w.keys, configMaps+"kube-proxy") }, "missing []"},
		"a file of a flag":     {audit, "missing [/etc/audit/policy.yaml (--audit-policy-file of kube-apiserver)]"},
		"the machine has it":   {func(w *world) { audit(w); w.machine["/etc/audit/policy.yaml"] = "# path: /audit/old" }, "missing []"},
		"a file named in it":   {func(w *world) { audit(w); w.files["/etc/audit/policy.yaml"] = "kubeConfigFile: '/audit/hook'" }, "missing [/etc/audit/hook (named in"},
		"a mounted file":       {func(w *world) { w.addMount("/etc/x", "/x", "File") }, "missing [/etc/x (mounted by"},
		"no encryption file":   {func(w *world) { delete(w.files, encFile) }, "missing [" + encFile},
		"no key of the CA":     {func(w *world) { delete(w.files, home+"/pki/ca.key") }, "error: neither the backup nor this machine has /etc/kubernetes/pki/ca.key"},
		"another CA":           {func(w *world) { w.machine[home+"/pki/ca.crt"] = "other" }, "error: " + ErrOtherKeys.Error()},
		"another key":          {func(w *world) { w.files[encFile] = encryptionWith(aesgcm("key2")) }, "error: " + encFile + " does not decrypt"},
		"identity comes first": {func(w *world) { w.files[encFile] = encryptionWith("identity: {}", aesgcm("key1")) }, "would not encrypt new ones"},
		"no flag":              {func(w *world) { w.edit(apiServer, "--encryption-provider-config", "--x") }, "had no --encryption-provider-config"},
		"another kubeadm":      {func(w *world) { w.version = "v1.35.0" }, "error: this machine has kubeadm v1.35.0"},
		"kubeadm 1.31":         {func(w *world) { w.dryRunFolder = "tmp/kubeadm-init-dryrun123" }, "missing []"},
		"no etcd on the node":  {func(w *world) { delete(w.files, manifestOf(etcdPod)) }, "error: " + ErrOtherKind.Error()},
		"an external etcd": {func(w *world) {
			w.setConfigMap("kubeadm-config", "ClusterConfiguration", cluster+"etcd: {external: {}}")
		}, "its etcd is external"},
		"no endpoint":        {func(w *world) { w.setConfigMap("kubeadm-config", "ClusterConfiguration", "kubernetesVersion: v1.34.3") }, "still connect to 10.0.0.1"},
		"another static pod": {func(w *world) { w.files[manifestOf("kube-vip")] = "" }, "kube-vip.yaml is not restored"},
		"encrypted ConfigMaps": {func(w *world) {
			key := configMaps + "kubeadm-config"
			w.keys[key] = encrypt(key, w.keys[key])
		}, "missing []"},
		"a KMS socket": {func(w *world) {
			w.addMount("/run/vault", "/kms", "DirectoryOrCreate")
			w.files[encFile] = encryptionWith("kms: {apiVersion: v2, name: vault, endpoint: 'unix:///kms/kms.sock'}", aesgcm("key1"))
		}, "missing [/run/vault/kms.sock (KMS socket in"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld()
			tc.change(w)
			c, err := w.prepare(t)
			got := fmt.Sprint("error: ", err)
			if err == nil {
				got = fmt.Sprint("missing ", c.Missing, c.Warnings)
			}
			if !strings.Contains(got, tc.want) {
				t.Errorf("got %s, want %s", got, tc.want)
			}
		})
	}
}

func TestTheAPIServerMustReadAndEncrypt(t *testing.T) {
	t.Parallel()
	const probe = "/registry/secrets/kube-system/" + probeName
	for want, tc := range map[string]struct {
		read   int
		stored string
	}{
		"<nil>":            {http.StatusOK, encrypt(probe, "{}")},
		"does not read":    {http.StatusInternalServerError, encrypt(probe, "{}")},
		"does not encrypt": {http.StatusOK, "k8s\x00"},
		"does not write":   {http.StatusOK, ""},
	} {
		w := newWorld()
		api := http.NewServeMux()
		api.HandleFunc("GET /api/v1/namespaces/shop/secrets/db", func(out http.ResponseWriter, _ *http.Request) { out.WriteHeader(tc.read) })
		api.HandleFunc("DELETE /api/v1/namespaces/kube-system/secrets/"+probeName, func(http.ResponseWriter, *http.Request) { delete(w.keys, probe) })
		api.HandleFunc("POST /api/v1/namespaces/kube-system/secrets", func(http.ResponseWriter, *http.Request) {
			if tc.stored != "" {
				w.keys[probe] = tc.stored
			}
		})
		server := httptest.NewUnstartedServer(api)
		server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
		server.StartTLS()
		defer server.Close()
		key, _ := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
		cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
		user, _ := json.Marshal(map[string][]byte{"client-certificate-data": cert, "client-key-data": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})})
		w.files[home+"/pki/ca.crt"], w.machine[home+"/admin.conf"] = string(cert), "users:\n- user: "+string(user)
		host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
		w.address = host
		w.addFlags(apiServer, "--secure-port="+port)
		c, err := w.prepare(t)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.CheckSecrets(t.Context(), w); !strings.Contains(fmt.Sprint(err), want) || w.keys[probe] != "" {
			t.Errorf("got %v; want %s, and no Secret left behind", err, want)
		}
	}
}

func TestWhoAnswersAtTheEndpoint(t *testing.T) {
	t.Parallel()
	serve := func(status int, certificates ...tls.Certificate) *httptest.Server {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) { out.WriteHeader(status) }))
		server.TLS = &tls.Config{Certificates: certificates}
		server.StartTLS()
		t.Cleanup(server.Close)
		return server
	}
	public, key, _ := ed25519.GenerateKey(nil)
	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key)
	if err != nil {
		t.Fatal(err)
	}
	own := serve(http.StatusOK, tls.Certificate{Certificate: [][]byte{certificate}, PrivateKey: key})
	ownHost, ownPort, _ := net.SplitHostPort(own.Listener.Addr().String())
	for name, tc := range map[string]struct {
		endpoint string
		isTaken  bool
	}{
		"no endpoint":                  {"", false},
		"this machine":                 {own.Listener.Addr().String(), false},
		"this machine, without a port": {ownHost, false},
		"a proxy without a backend":    {serve(http.StatusServiceUnavailable).Listener.Addr().String(), false},
		"another API server":           {serve(http.StatusOK).Listener.Addr().String(), true},
		"another one that starts":      {serve(http.StatusForbidden).Listener.Addr().String(), true},
	} {
		w := newWorld()
		w.address = ownHost
		w.addFlags(apiServer, "--secure-port="+ownPort)
		w.setConfigMap("kubeadm-config", "ClusterConfiguration", strings.Replace(cluster, "api:6443", tc.endpoint, 1))
		c, err := w.prepare(t)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.IsEndpointTaken(t.Context()); got != tc.isTaken {
			t.Errorf("%s: taken is %t", name, got)
		}
		if tc.endpoint == ownHost && c.Endpoint() != own.Listener.Addr().String() {
			t.Errorf("the endpoint %s lacks the port of the API server", c.Endpoint())
		}
	}
}

func FuzzManifest(f *testing.F) {
	f.Add(newWorld().files[manifestOf(apiServer)])
	f.Fuzz(func(t *testing.T, text string) {
		p, err := parsePod(apiServer, []byte(text))
		if err != nil {
			return
		}
		if moved, err := p.moved(move{from: "10.0.0.1", to: "10.0.0.4"}); err == nil && moved.onHost("/enc/x") != p.onHost("/enc/x") {
			t.Error("a mount has changed")
		}
	})
}
