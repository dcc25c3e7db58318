//go:build nodes

package nodes_test

import (
	"os"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/reference"
)

// agedHealth prints the codes of the problems, as they are when the kubelet has had time for the manifests.
const agedHealth = `[ ! -e ` + manifest + ` ] || touch -d '-1 hour' ` + manifest + ` /etc/kubernetes/manifests
	etcdkit health --sample 0 --max-latency 1m -o 'jsonpath={.problems[*].code}' >codes 2>/dev/null || :; cat codes; echo; `

// ofDrift matches the problems that compare a node with what should run there, and those of failed looks.
const ofDrift = "'manifest|kubelet-down|container-runtime|api-server-(cannot|older)|peer-port-closed|large-packets|locked-out'"

// wantNoDrift checks once, because a false alarm must not even be brief.
func (m *machine) wantNoDrift() {
	m.t.Helper()
	m.run(agedHealth + "if grep -qE " + ofDrift + " codes; then exit 1; fi")
}

func (m *machine) awaitNoDrift() {
	m.t.Helper()
	m.await("etcdkit endpoint health; " + agedHealth + "if grep -qE " + ofDrift + " codes; then exit 1; fi")
}

// awaitProblem waits for a problem, and returns the report.
func (m *machine) awaitProblem(code string) string {
	m.t.Helper()
	m.await(agedHealth + "grep -q " + code + " codes")
	_, out := m.try("etcdkit health --sample 0 --max-latency 1m")
	m.t.Logf("%s# etcdkit health\n%s", m.name, out)
	return out
}

func TestDrift(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	r, m := beginRecovery(t), s.cp3
	for _, n := range s.nodes {
		n.wantNoDrift()
	}

	m.run(`sed -i.bak 's/^    - etcd$/&\n    - --quota-backend-bytes=3000000000/' ` + manifest)
	r.run(m, advised(t, m.awaitProblem("second-manifest"), "mv "))
	m.await("grep -q 3000000000 /proc/$(pidof etcd)/cmdline")
	m.awaitNoDrift()

	m.run("systemctl stop kubelet; sed -i /quota-backend-bytes=3000000000/d " + manifest)
	r.run(m, advised(t, m.awaitProblem("manifest-not-applied"), "systemctl restart"))
	m.await("pidof etcd; if grep -q 3000000000 /proc/$(pidof etcd)/cmdline; then exit 1; fi")
	m.awaitNoDrift()

	m.run("cp /var/lib/kubelet/kubeadm-flags.env flags; sed -i 's/ARGS=\"/&--no-such-flag /' /var/lib/kubelet/kubeadm-flags.env; systemctl restart kubelet")
	m.await("out=$(etcdkit health --sample 0 -o json || :); grep 'kubelet ends at each start.*no-such-flag' <<<$out")
	m.run("cp flags /var/lib/kubelet/kubeadm-flags.env")
	m.awaitNoDrift()

	const keys = "/etc/kubernetes/enc/enc.yaml"
	s.cp1.run("cp " + keys + ` keys; sed -i '/providers:/a\      - aescbc: {keys: [{name: new, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}' ` + keys)
	r.run(s.cp1, "etcdkit node restart")
	s.cp1.await(s.cp1.kubectl("create secret generic rotated --from-literal a=b"))
	_, scan := m.try(advised(t, m.awaitProblem("api-server-cannot-decrypt"), "etcdkit secrets"))
	t.Log(scan)
	s.cp1.await(s.cp1.kubectl("delete secret rotated"))
	s.cp1.run("cp keys " + keys)
	r.run(s.cp1, "etcdkit node restart")
	for _, n := range s.nodes {
		n.awaitNoDrift()
	}

	r.run(m, "etcdkit node rejoin")
	m.wantNoDrift()
	r.run(m, "etcdkit defrag-all --all --yes")
	m.wantNoDrift()
	m.reboot()
	m.await("etcdkit endpoint health")
	for _, n := range s.nodes {
		n.wantNoDrift()
	}
}

func TestAStoppedContainerRuntime(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	o := s.operator(s.mark())
	s.cp3.run("systemctl stop kubelet; kill $(pidof etcd); systemctl stop containerd; systemctl start kubelet")
	s.cp3.await("! pidof etcd")
	s.cp3.wantExit(badVerdict, "etcdkit health", "systemctl start containerd")
	o.follow()
}

// restoreAsTutorialsDo restores a snapshot with upstream's etcdutl and its defaults, and points the manifest to the result.
func (m *machine) restoreAsTutorialsDo(snapshot string) {
	m.t.Helper()
	etcdutl, err := os.ReadFile(reference.Path(m.t, reference.Etcdutl))
	must(m.t, err)
	m.write("/root/upstream", string(etcdutl))
	m.run("chmod +x upstream; ./upstream snapshot restore " + snapshot + " --data-dir /var/lib/etcd-restored")
	m.run("sed -i 's|path: /var/lib/etcd$|path: /var/lib/etcd-restored|' " + manifest)
	m.await("etcdkit member list | grep localhost:2380")
}

func TestTheRestoreOfTheTutorialsOnASingleNode(t *testing.T) {
	beforeARelease(t)
	m, o := singleNode(t)
	m.wantNoDrift()
	m.run("etcdkit snapshot save snap.db; kubectl create configmap after")
	// The controllers then wait for revisions that the restored data will not reach for a long time.
	m.run("for n in {1..1000}; do etcdkit put filler $n; done")
	m.startPod("lost")
	m.restoreAsTutorialsDo("snap.db")
	m.awaitProblem("api-server-older-than-restore")
	o.follow()
	m.wantNoDrift()
	if out := m.await("kubectl get configmaps"); strings.Contains(out, "after") {
		t.Errorf("the API server still serves what the restore has removed:\n%s", out)
	}

	m.run("etcdkit user add root:lost; etcdkit auth enable --force")
	out := m.awaitProblem("locked-out")
	o.run(m, advised(t, out, "(umask 077"))
	o.run(m, "echo found | "+advised(t, out, "etcdkit --endpoints")+" --interactive=false")
	o.run(m, advised(t, out, "rm "))
	m.run("etcdkit auth disable --user root:found")
}
