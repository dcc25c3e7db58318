package encryption

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/staticpod"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

const plainManifest = `apiVersion: v1
kind: Pod
metadata:
  annotations:
    kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint: ADDRESS
spec:
  containers:
  - command:
    - kube-apiserver
    - --client-ca-file=/etc/kubernetes/pki/ca.crt # a comment
    image: registry.example:5000/kube-apiserver:v1.34.3
    name: kube-apiserver
`

const plainKubeadm = "apiServer: {}\napiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n"

// mockCluster imitates the API servers of a cluster. It fails the test if one of them encrypts with a key that another one
// lacks or that is not stored, or if one loses a key.
type mockCluster struct {
	t     *testing.T
	nodes []*mockNode
	turn  sync.Mutex // the maintenance lock

	sync.Mutex
	maps       map[string]configMap
	secrets    map[string]string           // the name of the key of each Secret; "" is clear text
	patchOf    map[string]http.HandlerFunc // answers for a Secret in place of the API server, as a webhook does
	patched    []string                    // the Secrets that have got a patch
	isFull     bool                        // etcd has the alarm NOSPACE
	storedKeys []string
	annotation string // of the Node objects
	seen       strings.Builder
	onEvent    func() // is called after each request, and between the parts of a restart
}

// mockNode is a machine with its API server, and the Host of its runs.
type mockNode struct {
	*mockCluster
	name, address, version string
	root                   machine.Root
	loaded                 []byte
	hasFlag, reloads       bool
	isDown, isStuck        bool // a stuck one does not reload
	isUnlisted             bool // it has no pod, no Node and no endpoint
	restarts               int
	members                []Member
	onLock                 func()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newCluster(t *testing.T, size int) *mockCluster {
	c := &mockCluster{t: t, secrets: map[string]string{"a": "", "b": "", "c": ""}, patchOf: map[string]http.HandlerFunc{}, onEvent: func() {}}
	c.maps = map[string]configMap{"kubeadm-config": {metadata{Name: "kubeadm-config", ResourceVersion: "1"}, map[string]string{"ClusterConfiguration": plainKubeadm}}}
	listeners := listenAtOnePort(size)
	template := &x509.Certificate{NotAfter: time.Now().Add(24 * time.Hour)}
	for _, l := range listeners {
		template.IPAddresses = append(template.IPAddresses, l.Addr().(*net.TCPAddr).IP)
	}
	public, private, err := ed25519.GenerateKey(nil)
	must(t, err)
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	must(t, err)
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	admin := fmt.Sprintf("users: [{user: {client-certificate-data: %s, client-key-data: %s}}]",
		base64.StdEncoding.EncodeToString(certificate), base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})))
	for i, l := range listeners {
		n := &mockNode{mockCluster: c, name: fmt.Sprint("cp", i+1), address: l.Addr().String(), version: "v1.34.3", root: machinetest.New(t), onLock: func() {}}
		n.write(apiserver.AdminFile, admin)
		n.write("/etc/kubernetes/pki/ca.crt", string(certificate))
		n.write(n.node().APIServer.Manifest(), strings.Replace(plainManifest, "ADDRESS", n.address, 1))
		server := &httptest.Server{Listener: l, Config: &http.Server{Handler: n, ErrorLog: log.New(io.Discard, "", 0)}}
		server.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
		server.StartTLS()
		t.Cleanup(server.Close)
		c.nodes = append(c.nodes, n)
	}
	t.Cleanup(c.wantNoKeyShown)
	return c
}

func listenAtOnePort(count int) (all []net.Listener) {
	for port := "0"; len(all) < count; {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.%d:%s", 11+len(all), port))
		if err != nil && all == nil {
			panic(err)
		}
		if err != nil {
			for _, l := range all {
				l.Close()
			}
			return listenAtOnePort(count)
		}
		all = append(all, l)
		_, port, _ = net.SplitHostPort(l.Addr().String())
	}
	return all
}

// wantNoKeyShown searches all that was printed, returned as an error, or sent to an API server.
func (c *mockCluster) wantNoKeyShown() {
	c.Lock()
	defer c.Unlock()
	for _, n := range c.nodes {
		for _, part := range strings.Split(n.read(File)+n.read(ReceivedFile), "secret: ")[1:] {
			if len(part) > 12 && strings.Contains(c.seen.String(), part[:12]) {
				c.t.Error("a key was shown")
			}
		}
	}
}

func (c *mockCluster) see(things ...any) {
	c.Lock()
	defer c.Unlock()
	fmt.Fprintln(&c.seen, things...)
}

func (n *mockNode) node() distro.Node {
	return distro.Node{Name: distro.Kubeadm, APIServer: distro.Service{Program: program, Manager: distro.Kubelet}}
}

func (n *mockNode) host() string { return server{address: n.address}.host() }

func (n *mockNode) write(name, content string) {
	must(n.t, os.MkdirAll(filepath.Dir(n.root.Path(name)), 0o700))
	must(n.t, os.WriteFile(n.root.Path(name), []byte(content), 0o600))
}

func (n *mockNode) read(name string) string {
	raw, _ := os.ReadFile(n.root.Path(name))
	return string(raw)
}

// keysIn returns the names of the keys of a configuration in their order. "" stands for identity.
func keysIn(raw []byte) (names []string) {
	config, err := kube.ParseEncryptionConfig(raw)
	if err != nil {
		return []string{""}
	}
	for _, p := range config.Rules[0].Providers {
		if p.Kind == kube.Identity {
			names = append(names, "")
		}
		for _, k := range p.Keys {
			names = append(names, k.Name)
		}
	}
	return names
}

// load reads the file, as an API server does. The caller has the mutex.
func (n *mockNode) load() {
	raw := []byte(n.read(File))
	before, after := keysIn(n.loaded), keysIn(raw)
	for _, name := range before {
		if !slices.Contains(after, name) {
			n.t.Errorf("%s has lost the key %q", n.name, name)
		}
	}
	if writer := after[0]; writer != before[0] && writer != "" {
		for _, other := range n.nodes {
			if other != n && !slices.Contains(keysIn(other.loaded), writer) {
				n.t.Errorf("%s encrypts with %s, which %s lacks", n.name, writer, other.name)
			}
		}
		if !slices.Contains(n.storedKeys, writer) {
			n.t.Errorf("%s encrypts with %s, which is not stored", n.name, writer)
		}
	}
	n.loaded = raw
}

// start starts the API server with its manifest.
func (n *mockNode) start() {
	n.Lock()
	defer n.Unlock()
	manifest := n.read(n.node().APIServer.Manifest())
	n.isDown = false
	n.hasFlag = strings.Contains(manifest, "--"+flagFile+"="+File) && strings.Contains(manifest, "mountPath: "+directory)
	n.reloads = n.hasFlag && strings.Contains(manifest, "--"+flagReload+"=true")
	if n.hasFlag {
		n.load()
	} else {
		n.loaded = nil
	}
}

func (n *mockNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	n.see(r.URL, string(body))
	if webhook := n.notePatch(r); webhook != nil {
		webhook(w, r)
		return
	}
	n.Lock()
	defer n.Unlock()
	for _, each := range n.nodes {
		if each.reloads && !each.isStuck && !each.isDown {
			each.load()
		}
	}
	status, answer := n.answer(r, body)
	n.onEvent()
	w.WriteHeader(status)
	if text, isText := answer.(string); isText {
		fmt.Fprint(w, text)
	} else {
		_ = json.NewEncoder(w).Encode(answer)
	}
}

// notePatch records the patch of a Secret, and returns what answers in place of the API server, or nil.
func (c *mockCluster) notePatch(r *http.Request) http.HandlerFunc {
	if !strings.Contains(r.URL.Path, "/secrets/") {
		return nil
	}
	c.Lock()
	defer c.Unlock()
	name := filepath.Base(r.URL.Path)
	c.patched = append(c.patched, name)
	return c.patchOf[name]
}

type object = map[string]any

func (n *mockNode) answer(r *http.Request, body []byte) (status int, answer any) {
	switch path := r.URL.Path; {
	case n.isDown:
		return http.StatusServiceUnavailable, ""
	case path == "/version":
		return http.StatusOK, object{"gitVersion": n.version}
	case path == "/metrics" && n.hasFlag:
		return http.StatusOK, fmt.Sprintf("# HELP %[1]s\n%[1]s{apiserver_id_hash=\"sha256:%s\",hash=\"sha256:%s\"} 1\n", hashMetric, hashOf(nil), hashOf(n.loaded))
	case path == "/metrics":
		return http.StatusOK, "up 1\n"
	case strings.HasPrefix(path, configMaps):
		return n.configMap(r.Method, filepath.Base(path), body)
	case path == "/api/v1/secrets":
		return n.secretPage(r.URL.Query().Get("continue"))
	case strings.Contains(path, "/secrets/") && n.isFull:
		return http.StatusInternalServerError, object{"message": "etcdserver: mvcc: database space exceeded"}
	case strings.Contains(path, "/secrets/") && r.Method == http.MethodPatch && string(body) == "{}\n":
		n.secrets[filepath.Base(path)] = keysIn(n.loaded)[0]
		return http.StatusOK, ""
	}
	return http.StatusOK, n.list(filepath.Base(r.URL.Path))
}

// list leaves out the pod and the endpoint of a server that is down, as after a stop.
func (n *mockNode) list(kind string) object {
	var items []object
	for _, each := range n.nodes {
		switch {
		case each.isUnlisted:
		case kind == "nodes":
			items = append(items, object{
				"metadata": object{"name": each.name, "annotations": object{n.annotation: "x"}},
				"status":   object{"addresses": []object{{"type": "InternalIP", "address": each.host()}}},
			})
		case !each.isDown:
			items = append(items, object{
				"metadata": object{"annotations": object{staticpod.AddressAnnotation: each.address}}, "spec": object{"nodeName": each.name}, "addresses": []string{each.host()},
			})
		}
	}
	return object{"items": items, "endpoints": items}
}

func (n *mockNode) secretPage(from string) (int, any) {
	for _, name := range n.secrets {
		if !slices.Contains(keysIn(n.loaded), name) {
			return http.StatusInternalServerError, object{"message": "unable to transform key"}
		}
	}
	if from == "" {
		return http.StatusOK, `{"metadata": {"continue": "x/y"}, "items": [{"metadata": {"namespace": "shop", "name": "a"}}, {"metadata": {"namespace": "shop", "name": "b"}}]}`
	}
	return http.StatusOK, `{"items": [{"metadata": {"namespace": "shop", "name": "c"}}]}`
}

func (c *mockCluster) configMap(method, name string, body []byte) (int, any) {
	if method == http.MethodGet {
		if stored, exists := c.maps[name]; exists {
			return http.StatusOK, stored
		}
		return http.StatusNotFound, ""
	}
	var sent configMap
	if json.Unmarshal(body, &sent) != nil {
		return http.StatusBadRequest, ""
	}
	version := c.maps[sent.Metadata.Name].Metadata.ResourceVersion
	if version != sent.Metadata.ResourceVersion {
		return http.StatusConflict, ""
	}
	number, _ := strconv.Atoi(version)
	sent.Metadata.ResourceVersion = strconv.Itoa(number + 1)
	c.maps[sent.Metadata.Name] = sent
	return http.StatusOK, sent
}

func (n *mockNode) Members(context.Context) ([]Member, error) { return n.members, nil }
func (n *mockNode) CanRestart(context.Context) error          { return nil }

func (n *mockNode) SharesKeys(context.Context) error {
	if found := n.compare(); found.Evidence != "" {
		return refuse("%s", found.Evidence)
	}
	return nil
}

func (n *mockNode) Outdated(_ context.Context, config *kube.EncryptionConfig) (map[Secret]string, error) {
	n.Lock()
	defer n.Unlock()
	found := map[Secret]string{}
	for name, key := range n.secrets {
		if key != config.Rules[0].Providers[0].Keys[0].Name {
			found[Secret{"shop", name}] = key
		}
	}
	return found, nil
}

// Locked takes no lock of the cluster, so that the tests show that the claim alone keeps out a second key.
func (n *mockNode) Locked(ctx context.Context, change func(context.Context) error) error {
	n.onLock()
	return change(ctx)
}

func (n *mockNode) Restart(ctx context.Context, check, edit func(context.Context) error) error {
	n.turn.Lock()
	defer n.turn.Unlock()
	live, stopped := n.root.Path(n.node().APIServer.Manifest()), n.root.Path(n.node().APIServer.StoppedManifest())
	stop := func(context.Context) error {
		n.Lock()
		defer n.Unlock()
		n.isDown = true
		n.restarts++
		_ = errors.Join(os.MkdirAll(filepath.Dir(stopped), 0o700), os.Rename(live, stopped)) // it may be stopped already
		return nil
	}
	start := func(context.Context) error {
		defer n.start()
		return os.Rename(stopped, live)
	}
	for _, part := range []func(context.Context) error{check, stop, edit, start} {
		if err := part(ctx); err != nil {
			return err
		}
		n.Lock()
		n.onEvent()
		n.Unlock()
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

// plan completes the options. Unless they say otherwise, there is no operator.
func (n *mockNode) plan(ctx context.Context, opts Options) (*Plan, error) {
	opts.Timeout, opts.Interval = time.Minute, time.Millisecond
	if opts.Deadline == 0 {
		opts.Deadline = 2 * time.Minute
	}
	if opts.Patience == 0 {
		opts.Patience = 2 * time.Minute
	}
	if opts.Rewriting == nil {
		opts.Rewriting = func(Progress) {}
	}
	if opts.AskStored == nil {
		opts.AskStored = func(string, hint.Step) (bool, error) { return false, nil }
	}
	if opts.Waiting == nil {
		opts.Waiting = func(w Waiting) { n.see(w) }
	}
	opts.Starting, opts.Warn = func(s Step) { n.see(s) }, func(text string) { n.see(text) }
	p, err := NewPlan(ctx, n.root, n.node(), n, opts)
	if err != nil {
		n.see(err, hint.Of(err))
		return nil, err
	}
	n.see(p.Steps, p.Notes)
	return p, nil
}

func (n *mockNode) try(ctx context.Context, opts Options) (Outcome, error) {
	p, err := n.plan(ctx, opts)
	if err != nil {
		return Outcome{}, err
	}
	defer p.Close()
	outcome, err := p.Run(ctx)
	n.see(outcome, outcome.Left, err, hint.Of(err))
	return outcome, err
}

// step runs until it is the turn of another node.
func (n *mockNode) step(opts Options) Outcome {
	n.t.Helper()
	opts.NoWait = true
	outcome, err := n.try(n.t.Context(), opts)
	must(n.t, err)
	return outcome
}

// stores is an operator who stores each key, and confirms that.
func (c *mockCluster) stores() Options {
	return Options{AskStored: func(key string, _ hint.Step) (bool, error) {
		c.Lock()
		defer c.Unlock()
		c.storedKeys = append(c.storedKeys, key)
		return true, nil
	}}
}

// handOver copies the file of a node to the others.
func (n *mockNode) handOver() {
	for _, other := range n.nodes {
		if other != n {
			other.write(ReceivedFile, n.read(File))
		}
	}
}

// finish visits all nodes from a single terminal, as often as the guide says. It counts the rewritten Secrets of all runs.
func (c *mockCluster) finish() (last Outcome) {
	c.t.Helper()
	for _, n := range slices.Concat(c.nodes, c.nodes) {
		before := last.Secrets
		last = n.step(c.stores())
		last.Secrets += before
	}
	if last.Left != nil {
		c.t.Fatalf("it still waits: %s", last.Left.Reason)
	}
	return last
}

// encrypt takes the cluster to its next key.
func (c *mockCluster) encrypt() Outcome {
	c.t.Helper()
	c.nodes[0].step(Options{Rotate: true})
	c.nodes[0].handOver()
	return c.finish()
}

// wantEncrypted checks that all nodes have one file with so many keys, the first of which encrypts all Secrets.
func (c *mockCluster) wantEncrypted(count int) {
	c.t.Helper()
	c.Lock()
	defer c.Unlock()
	file := c.nodes[0].read(File)
	keys := keysIn([]byte(file))
	if len(keys) != count+1 || keys[count] != "" {
		c.t.Fatalf("the providers are %q, want %d keys and identity", keys, count)
	}
	for _, n := range c.nodes {
		entries, _ := os.ReadDir(n.root.Path(directory))
		if n.read(File) != file || string(n.loaded) != file || isShared(n.root, File) || len(entries) != 1 {
			c.t.Errorf("%s has not loaded the same private file, or has further ones: %v", n.name, entries)
		}
	}
	for name, key := range c.secrets {
		if key != keys[0] {
			c.t.Errorf("the Secret %s has the key %q", name, key)
		}
	}
	if !strings.Contains(c.maps["kubeadm-config"].Data["ClusterConfiguration"], File) {
		c.t.Error("kubeadm-config lacks the file")
	}
}

// fingerprint changes with any change of the cluster.
func (c *mockCluster) fingerprint() string {
	c.Lock()
	defer c.Unlock()
	all := fmt.Sprint(c.maps, c.secrets)
	for _, n := range c.nodes {
		all += fmt.Sprint(n.restarts, n.read(File), n.read(ReceivedFile), n.read(draftFile), n.read(n.node().APIServer.Manifest()))
	}
	return hashOf([]byte(all))
}
