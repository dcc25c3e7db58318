package secrets_test

import (
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/secrets"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// reportingNode is a node of plain kubeadm whose API server reports the hash of a configuration, and nothing else.
type reportingNode struct {
	*controlPlaneNode
	*clitest.Session
	address string
	loaded  atomic.Value
}

func newReportingNode(t *testing.T) *reportingNode {
	c := etcdtest.Start(t, embedded.Options{Members: 1})
	endpoint := c.Endpoints()[0]
	n := &reportingNode{controlPlaneNode: newControlPlaneNode(t, c), Session: &clitest.Session{T: t, Endpoint: endpoint, Client: etcdtest.Client(t, endpoint)}}
	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, isSet := n.loaded.Load().(string)
		if r.URL.Path != "/metrics" || !isSet {
			http.NotFound(w, r)
			return
		}
		fmt.Fprintf(w, "apiserver_encryption_config_controller_last_config_info{hash=\"sha256:%x\"} 1\n", sha256.Sum256([]byte(text)))
	}))
	t.Cleanup(api.Close)
	n.address = api.Listener.Addr().String()
	n.write("/etc/kubernetes/pki/ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})))
	n.write("/etc/kubernetes/admin.conf", "current-context: c\ncontexts: [{name: c, context: {user: u}}]\n"+
		"users: [{name: u, user: {client-certificate: pki/etcd/healthcheck-client.crt, client-key: pki/etcd/healthcheck-client.key}}]\n")
	return n
}

func (n *reportingNode) install(version string, flags ...string) {
	flags = append(flags, "--etcd-servers="+n.Endpoint, "--client-ca-file=/etc/kubernetes/pki/ca.crt")
	n.write("/etc/kubernetes/manifests/kube-apiserver.yaml", "metadata:\n  annotations:\n    kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint: "+n.address+
		"\nspec:\n  containers:\n  - name: kube-apiserver\n    image: registry.k8s.io/kube-apiserver:"+version+"\n    command:\n    - kube-apiserver\n    - "+strings.Join(flags, "\n    - ")+"\n")
}

// configure writes a configuration as "secrets encrypt" does, with the first key for new writes.
func (n *reportingNode) configure(keys ...string) (text string) {
	text = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n- resources: [secrets]\n  providers:\n"
	for i, key := range keys {
		text += fmt.Sprintf("  - secretbox: {keys: [{name: key%d, secret: %s}]}\n", len(keys)-i, key)
	}
	text += "  - identity: {}\n"
	n.write(installed, text)
	n.install("v1.34.3", "--encryption-provider-config="+installed, "--encryption-provider-config-automatic-reload=true")
	return text
}

func TestTheNextStepIsOneCommandWhereThatApplies(t *testing.T) {
	t.Parallel()
	const scan, encrypt, published = "etcdkit secrets scan", "etcdkit secrets encrypt", "YWJjZGVmZ2hpamtsbW5vcHFyc3R1dnd4eXoxMjM0NTY="
	first, second := strings.Repeat("A", 43)+"=", strings.Repeat("B", 42)+"A="
	n := newReportingNode(t)
	wantOnly := func(code int, line, want string) {
		t.Helper()
		if got := wantCommands(t, n.sh(code, line), want)[0]; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	wantSteps := func(line string) {
		t.Helper()
		if out := n.sh(3, line); strings.Contains(out, encrypt) || !strings.Contains(out, "kubectl patch") {
			t.Errorf("want the manual steps:\n%s", out)
		}
	}
	n.Put("/registry/secrets/shop/db", `{"apiVersion":"v1","kind":"Secret"}`)
	n.install("v1.33.4")
	wantSteps(scan)
	n.install("v1.34.3")
	wantOnly(3, scan, encrypt)
	wantOnly(3, scan+" --endpoints "+n.Endpoint, encrypt)
	wantSteps(scan + " --discover none --endpoints " + n.Endpoint)

	n.Put("/registry/secrets/shop/db", sealedWith(published))
	wantCommands(t, n.sh(3, scan), scan+" --decrypt-check", "kubectl ") // the API server has lost its configuration
	n.configure(published)
	wantOnly(0, scan, encrypt+" --rotate")
	n.Put("/registry/secrets/shop/db", sealedWith(first))
	n.configure(second, first)
	wantOnly(0, scan, encrypt)
}

func TestTheScanConfirmsAReloadByItsHash(t *testing.T) {
	t.Parallel()
	const scan = "etcdkit secrets scan -o wide"
	n := newReportingNode(t)
	n.Put("/registry/secrets/shop/db", sealedWith(strings.Repeat("A", 43)+"="))
	text := n.configure(strings.Repeat("A", 43) + "=")
	n.loaded.Store("an earlier file")
	out := n.sh(0, scan)
	if strings.Contains(out, secrets.Loaded) || !strings.Contains(out, "wait a minute") || strings.Contains(out, "done: ") {
		t.Errorf("before the reload:\n%s", out)
	}
	n.loaded.Store(text)
	out = n.sh(0, scan)
	if !strings.Contains(out, secrets.Loaded) || !strings.Contains(out, "done: ") {
		t.Errorf("after the reload:\n%s", out)
	}
}
