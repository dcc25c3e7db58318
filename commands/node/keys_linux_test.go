package node_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

const (
	encryptionFile = "/etc/kubernetes/encryption/config.yaml"
	// loadedKeys is a file with the encryption configuration that the API server reports.
	loadedKeys = "/run/loaded-keys"
)

// reportKeys answers as an API server of Kubernetes 1.34, if it has loadedKeys.
func (m *machine) reportKeys(w http.ResponseWriter, r *http.Request) {
	switch loaded := m.read(loadedKeys); {
	case loaded == "":
	case r.URL.Path == "/version":
		fmt.Fprint(w, `{"gitVersion": "v1.34.3"}`)
	case r.URL.Path == "/metrics":
		fmt.Fprintf(w, "apiserver_encryption_config_controller_last_config_info{hash=\"sha256:%x\"} 1\n", sha256.Sum256([]byte(loaded)))
	}
}

// withKeys returns a file of "secrets encrypt", whose first key encrypts.
func withKeys(letters ...string) string {
	text := "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n- resources: [secrets]\n  providers:\n"
	for _, letter := range letters {
		text += "  - secretbox: {keys: [{name: key-" + letter + ", secret: " + strings.Repeat(letter, 42) + "A=}]}\n"
	}
	return text + "  - identity: {}\n"
}

// encryptWith gives the API server a configuration, and the node an administrator.
func (m *machine) encryptWith(text string) {
	m.write(encryptionFile, text)
	m.write(loadedKeys, text)
	m.write("/etc/kubernetes/admin.conf", "users: [{user: {client-certificate: "+pki+"server.crt, client-key: "+pki+"server.key}}]")
	m.write(apiManifest, "metadata: {annotations: {kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint: '"+m.address+":6443'}}\n"+
		m.read(apiManifest)+"    - --client-ca-file="+pki+"ca.crt\n    - --encryption-provider-config="+encryptionFile+"\n")
}

func TestNoAPIServerStartsWithAKeyThatAnotherOneLacks(t *testing.T) {
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	for _, m := range all {
		m.encryptWith(withKeys("A"))
	}
	m := all[1]
	const bothLack, lacks, dryRun = "servers of cp1, cp3 lack the key key-B", "lacks the key key-B", " --dry-run"
	m.want(0, restart+dryRun, "!lack")

	m.write(encryptionFile, withKeys("B", "A"))
	m.refuses(restart, bothLack, "sed -i", "etcdkit secrets encrypt")
	m.want(0, restart+dryRun+" --force", bothLack)
	m.write(loadedKeys, withKeys("B", "A")) // the harm is done, and a restart adds none
	m.want(0, restart+dryRun, bothLack)
	m.refuses(rejoin, bothLack)
	m.awaitFinding("api-server-keys-differ")

	m.want(0, stop)
	all[2].write(loadedKeys, "a configuration that the other nodes do not know")
	m.refuses(start, "server of cp1 "+lacks, "ssh 10.0.0.1 ")
	all[2].powerOff()
	all[0].want(0, "node stop --yes")
	all[0].write(apiManifest, all[0].read("/etc/kubernetes/stopped-manifests/kube-apiserver.yaml"))
	m.awaitFinding(lacks) // no member answers to this node, as after a rebuild of another one
	_, _, out := m.run("health --sample 0")
	if repair := strings.Index(out, "ssh 10.0.0.1 "); repair < 0 || repair > strings.Index(out, "etcdkit node start") {
		t.Errorf("the repair of the keys does not come before the start:\n%s", out)
	}
}

// A member without quorum stays silent, so the plan waits for a real timeout.
func TestLongAStartWithoutQuorumOnlyWarnsOfAMissingKey(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	all[0].encryptWith(withKeys("A"))
	m := all[1]
	m.encryptWith(withKeys("B", "A"))
	m.want(0, stop)
	all[2].powerOff()
	m.want(0, start+" --dry-run", "lacks the key key-B")
}

func TestARestoreOfClearTextEndsWithTheEncryption(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	m.want(0, `put --yes /registry/secrets/shop/db {"apiVersion":"v1","kind":"Secret"}`)
	m.want(0, save)
	m.want(0, restore+" --dry-run -o json", "!secrets encrypt")
	m.encryptWith(withKeys("A"))
	m.want(0, restore, "etcdkit secrets encrypt")
}

// awaitFinding repeats health until it has a text, whatever its verdict is.
func (m *machine) awaitFinding(text string) {
	m.t.Helper()
	etcdtest.Until(m.t, "the finding "+text, func(context.Context) bool {
		_, _, out := m.run("health --sample 0 -o json")
		return strings.Contains(out, text)
	})
}
