package node_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/nacl/secretbox"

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

// byHand returns a file in the form of Kubernetes' manual, whose first key encrypts.
func byHand(letters ...string) string {
	text := "---\napiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n  - resources:\n      - secrets\n" +
		"    providers:\n      - secretbox:\n          keys:\n"
	for _, letter := range letters {
		text += "            - name: key-" + letter + "\n              secret: " + base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32))) + "\n"
	}
	return text + "      - identity: {} # reads what is not encrypted yet\n"
}

// storeSecret writes the only Secret with a key of byHand.
func (m *machine) storeSecret(letter string) {
	key, nonce := [32]byte([]byte(strings.Repeat(letter, 32))), [24]byte{1}
	put := m.command(self(m.t), "put", "--yes", "--force", "/registry/secrets/shop/db")
	put.Env = append(put.Env, asProgram+"=1")
	put.Stdin = bytes.NewReader(secretbox.Seal(append([]byte("k8s:enc:secretbox:v1:key-"+letter+":"), nonce[:]...), []byte(`{"kind":"Secret"}`), &nonce, &key))
	if out, err := put.CombinedOutput(); err != nil {
		m.t.Fatalf("%v: %s", err, out)
	}
}

const (
	notCompared  = "keys were not compared"
	forceIsRight = "--force of a node command is right"
)

// newClusterByHand returns three nodes that have stored a Secret with key-A.
func newClusterByHand(t *testing.T) []*machine {
	all := newCluster(t, 3, false)
	for _, m := range all {
		m.encryptWith(byHand("A"))
	}
	all[0].storeSecret("A")
	return all
}

func TestOnlyOneStepOfARotationByHandNeedsForce(t *testing.T) {
	if !isolated(t) {
		return
	}
	all := newClusterByHand(t)
	const plan = restart + " --dry-run"
	everywhere := func(file string, isRefused bool) {
		t.Helper()
		for i, m := range all {
			m.write(encryptionFile, file)
			switch {
			case i == len(all)-1: // the others have the same file
				m.want(0, plan, "!"+notCompared)
			case isRefused:
				m.refuses(restart, "cp3 ha", "may lack the key key-B", forceIsRight)
				m.want(0, plan+" --force", notCompared)
			default:
				m.want(0, plan, notCompared, "cp3 ha")
			}
			m.write(loadedKeys, file)
		}
	}
	everywhere(byHand("A", "B"), false)
	everywhere(byHand("B", "A"), true)
	all[0].storeSecret("B")
	everywhere(byHand("B"), false)
}

func TestANewKeyIsRefusedBesideUnknownConfigurations(t *testing.T) {
	if !isolated(t) {
		return
	}
	all := newClusterByHand(t)
	m := all[1]
	const mayLack, dryRun = "servers of cp1, cp3 have an unknown encryption configuration, and may lack the key key-B", " --dry-run"
	m.write(encryptionFile, byHand("B", "A"))
	m.refuses(restart, mayLack, "compare the file", forceIsRight)
	m.awaitFinding(mayLack)

	m.write(loadedKeys, byHand("B", "A")) // a restart now keeps its keys
	m.want(0, restart+dryRun, notCompared)
	m.want(0, start+dryRun, notCompared)
	m.awaitFinding(notCompared)
	if _, _, out := m.run("health --sample 0"); !hasAll(out, []string{"not checked:", notCompared, "!may lack"}) {
		t.Errorf("health says: %s", out)
	}
	m.refuses(rejoin, mayLack) // as after a rebuild of the others from an older backup

	m.want(0, stop)
	m.refuses(start, mayLack, forceIsRight)
	m.awaitFinding(mayLack)
	m.write(encryptionFile, strings.Replace(byHand("B", "A"), "key-B", "key-A", 1))
	m.refuses(start, "may lack the key key-A") // the name alone proves nothing
	m.write(encryptionFile, byHand("B"))
	m.refuses(start, mayLack, "!"+forceIsRight) // it could not read the stored Secret
	m.write(encryptionFile, byHand("B", "A"))
	all[0].storeSecret("B")
	m.want(0, start+dryRun, notCompared)
}

// A member without an answer makes the plan wait for a real timeout.
func TestLongAnUnknownKeyAdvisesNoForceThatWouldEndTheQuorum(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newClusterByHand(t)
	m := all[1]
	m.write(encryptionFile, byHand("B", "A"))
	m.leaveLock(time.Hour)
	all[2].want(0, stop)
	m.refuses(restart, "may lack the key key-B", "!--force")
}

func TestHealthLeavesKubeadmConfigToAnUnfinishedEncryption(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	m.want(0, `put --yes /registry/configmaps/kube-system/kubeadm-config {"apiVersion":"v1","kind":"ConfigMap","data":{"ClusterConfiguration":"{\"kind\":\"ClusterConfiguration\"}"}}`)
	m.encryptWith(withKeys("A"))
	m.awaitFinding("edit configmap kubeadm-config")
	const dir = "/etc/kubernetes/encryption"
	m.write(apiManifest, m.read(apiManifest)+"    - --encryption-provider-config-automatic-reload=true\n"+
		"    volumeMounts: [{name: encryption, mountPath: "+dir+"}]\n  volumes: [{name: encryption, hostPath: {path: "+dir+"}}]\n")
	if _, _, out := m.run("health --sample 0 -o json"); !hasAll(out, []string{"kubeadm-config-lacks", "etcdkit secrets encrypt", "!extraVolumes"}) {
		t.Errorf("health says: %s", out)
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
	all[0].write(loadedKeys, byHand("A"))
	m.want(0, start+" --dry-run", notCompared)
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
