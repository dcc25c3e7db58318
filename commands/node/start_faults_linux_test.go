package node_test

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func (m *machine) deleteWAL() {
	for _, file := range m.glob("/var/lib/etcd/member/wal/*.wal") {
		must(m.t, os.Remove(file))
	}
}

func TestANodeThatCannotRestartIsNotHealthy(t *testing.T) {
	if !isolatedWith(t, reference.Etcd36) {
		return
	}
	m := newCluster(t, 3, false)[0]
	m.becomeKubeadmNode(self(t), "")
	const apiServer, kubeletCertificate = manifests + "kube-apiserver.yaml", "/var/lib/kubelet/pki/kubelet-client-current.pem"
	m.write(apiServer, "metadata: {name: kube-apiserver}\n"+m.read(apiServer))
	etcdManifest, apiManifest := m.read(m.settings()), m.read(apiServer)
	remove := func(file string) func() { return func() { must(t, os.Remove(m.root+file)) } }
	rejoin := func() {
		m.await(quickHealth, "etcdkit snapshot save "+distro.SavedBeforeRestart, distro.RejoinCommand)
		m.want(0, "node rejoin --yes")
	}
	faults := map[string]struct { // by the field of StartFaults
		cause, repair func()
		text          string
	}{
		"ForcesNewCluster":  {func() { m.setFlag("force-new-cluster", "true") }, func() { m.write(m.settings(), etcdManifest) }, "force-new-cluster"},
		"IsKubeletInactive": {func() { m.write(kubeletStopped, "") }, remove(kubeletStopped), "the kubelet does not run"},
		"PodCopies":         {func() { m.write(apiServer+".bak", apiManifest) }, remove(apiServer + ".bak"), "kube-apiserver.yaml.bak"},
		"Encryption": {
			func() {
				m.write(apiServer, apiManifest+"    - --encryption-provider-config=/etc/kubernetes/enc.yaml\n")
			},
			func() { m.write(apiServer, apiManifest) }, "/etc/kubernetes/enc.yaml is missing",
		},
		"Certificates": {func() {
			expired := certificate("kubelet")
			expired.NotAfter = expired.NotBefore
			m.write(kubeletCertificate, "")
			must(t, m.ca.Issue(expired, m.root+kubeletCertificate, m.root+"/kubelet.key"))
			m.write("/etc/kubernetes/kubelet.conf", kubeletCertificate)
		}, remove("/etc/kubernetes/kubelet.conf"), kubeletCertificate},
		"WAL":      {m.deleteWAL, rejoin, "has no WAL"},
		"Database": {remove("/var/lib/etcd/member/snap/db"), rejoin, "has no database"},
	}
	for field := range reflect.TypeFor[thisnode.StartFaults]().Fields() {
		fault, isKnown := faults[field.Name]
		if !isKnown && field.Name != "Reissue" {
			t.Errorf("the field %s of StartFaults has no case", field.Name)
		}
		if !isKnown {
			continue
		}
		m.await(quickHealth, "!"+fault.text)
		fault.cause()
		m.want(5, "node restart --dry-run", fault.text)
		if code, _, out := m.run(quickHealth + " --strict"); code != 3 || !strings.Contains(out, fault.text) {
			t.Errorf("%s: node restart refuses, but health does not warn: exit %d", field.Name, code)
		}
		fault.repair()
	}
	m.await("node restart --dry-run")
}

func TestTheOnlyMemberIsRepairedByThePrintedSteps(t *testing.T) {
	if !isolatedWith(t, reference.Etcd36) {
		return
	}
	m := newCluster(t, 1, false)[0]
	manifest, foreign := m.read(m.settings()), certificate("cp9")
	must(t, m.ca.Issue(foreign, m.root+pki+"peer.crt", m.root+pki+"peer.key"))
	m.setFlag("peer-cert-file", pki+"peer.crt")
	m.setFlag("peer-key-file", pki+"peer.key")
	m.want(5, "node restart --dry-run", "peer.crt is not valid for")
	m.want(3, quickHealth+" --strict", "could not start again", "peer.crt is not valid for")
	must(t, os.Remove(m.root+pki+"peer.key"))
	m.want(5, "node restart --dry-run", "peer.key is missing")
	m.want(3, quickHealth+" --strict", "peer.key is missing")
	m.write(m.settings(), manifest)

	ca := m.read(pki + "ca.crt")
	must(t, os.Remove(m.root+pki+"ca.crt"))
	m.want(4, quickHealth, pki+"ca.crt, which the flags of etcd name, is missing; do not restart etcd", "!set --endpoints")
	m.write(pki+"ca.crt", ca)

	m.deleteWAL()
	m.want(0, "put state second")
	m.want(3, quickHealth, "has no WAL", "snapshot save "+distro.SavedBeforeRestart, "node restore "+distro.SavedBeforeRestart)
	m.want(0, "snapshot save /var/lib/"+distro.SavedBeforeRestart) // the current directory is that of the test
	m.want(0, "node restore --yes /var/lib/"+distro.SavedBeforeRestart)
	m.await(quickHealth, "!has no WAL")
	m.want(0, "get state", "second")

	m.want(0, "snapshot save /var/lib/tutorial.db")
	m.want(0, "snapshot restore /var/lib/tutorial.db --data-dir /var/lib/new", "etcdkit node restore /var/lib/tutorial.db", "!--listen-client-urls")
	m.want(0, "snapshot restore /var/lib/tutorial.db --data-dir /var/lib/other --name other", "--listen-client-urls", "!node restore")
	m.want(0, "node restore --yes /var/lib/tutorial.db")
}

func TestTheSaveBeforeARestartNamesThisMember(t *testing.T) {
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	m, own := all[0], "https://"+all[0].address+":2379"
	m.deleteWAL()
	flags := " --endpoints https://" + all[1].address + ":2379," + own + " --cacert " + pki + "ca.crt --cert " + pki + "server.crt --key " + pki + "server.key"
	m.awaitWarning(flags, "--endpoints="+own+" snapshot save "+distro.SavedBeforeRestart)
}
