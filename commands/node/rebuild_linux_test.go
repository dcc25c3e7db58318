package node_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/files/owner"
)

// kubeadm hands out the manifests and the certificate that the machine had before it was emptied.
const kubeadm = `#!/bin/sh -e
case "$*" in
version*) echo v1.34.3 ;;
*--dry-run*) cp /run/former/manifests/* "$KUBEADM_INIT_DRYRUN_DIR" ;;
"init phase preflight"*) if [ -e /run/small ]; then echo "[ERROR NumCPU]" >&2; exit 1; fi ;;
"init phase certs"*) for to in server healthcheck-client; do for end in crt key; do cp /run/former/pki/etcd/server.$end ` + pki + `$to.$end; done; done ;;
"init phase kubeconfig"*) : >/etc/kubernetes/kubelet.conf ;;
"init --skip-phases"*) if [ -e /run/race ]; then mv /run/race /run/taken; exit 1; fi ;;
esac
`

func TestTourOfNodeRebuildWithARebootAtEachStep(t *testing.T) {
	if !isolated(t) {
		return
	}
	all := newCluster(t, 2, false)
	old, fresh := all[0], all[1]
	// The load balancer has no backend, until a file says that another machine has been rebuilt.
	balancer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !fresh.has("/run/taken") {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer balancer.Close()
	endpoint := balancer.Listener.Addr().String()
	for _, m := range all {
		m.write(manifests+"kube-apiserver.yaml", m.read(manifests+"kube-apiserver.yaml")+"    - --advertise-address="+m.address+"\n")
		for _, program := range []string{"kube-controller-manager", "kube-scheduler"} {
			m.write(manifests+program+".yaml", pod(program, "v=1"))
		}
	}
	old.write(manifests+"kube-scheduler.yaml", pod("kube-scheduler", "v=1", "profiling=false")+"  volumes:\n  - hostPath: {path: /etc/policy, type: File}\n")
	for name := range strings.FieldsSeq("ca.crt ca.key sa.key sa.pub front-proxy-ca.crt front-proxy-ca.key etcd/ca.key") {
		old.write("/etc/kubernetes/pki/"+name, name)
	}
	for name, field := range map[string]string{"kubeadm-config": "ClusterConfiguration", "kubelet-config": "kubelet"} {
		old.want(0, fmt.Sprintf(`put --yes /registry/configmaps/kube-system/%s {"apiVersion":"v1","kind":"ConfigMap","data":{%q:%q}}`, name, field, `{"kubernetesVersion":"v1.34.3","controlPlaneEndpoint":"`+endpoint+`"}`))
	}
	old.write("/etc/passwd", "root:x:0:0::/:\napi:x:123:0::/:\n")
	fresh.write("/etc/passwd", "root:x:0:0::/:\napi:x:321:0::/:\n")
	must(t, os.Chown(old.root+"/etc/kubernetes/pki/sa.key", 123, 0))
	key, err := age.GenerateX25519Identity()
	must(t, err)
	backups := t.TempDir()
	old.want(0, "snapshot save "+backups+"/plain.db")
	old.want(0, "snapshot save "+backups+"/all/ --node-files --encrypt-to "+key.Recipient().String())
	fresh.write("/etc/backup.key", key.String())
	rebuild := "node rebuild " + backups + "/all/latest --identity /etc/backup.key --yes --deadline 2m"
	fresh.refuses(rebuild, "is a node already", "etcdkit node restore")

	fresh.powerOff()
	must(t, os.Rename(fresh.root+"/etc/kubernetes", fresh.root+"/run/former"))
	must(t, os.RemoveAll(fresh.root+"/var/lib/etcd"))
	fresh.write("/run/bin/kubeadm", kubeadm)
	fresh.reboot()
	fresh.want(1, "node rebuild "+backups+"/plain.db --yes", "--node-files")
	fresh.refuses(rebuild, "/etc/policy (mounted by kube-scheduler)")
	fresh.refuses(rebuild+" --force", "etcd answers on cp1")
	fresh.write("/etc/policy", "")
	old.powerOff()
	old.link("del")
	fresh.refuses(rebuild+" --dry-run", "--lost cp1", "kube-scheduler: --profiling", "kubeadm upgrade")
	rebuild += " --lost cp1,cp2"

	fresh.write("/run/taken", "")
	fresh.refuses(rebuild+" --force", "another machine answers at the control-plane endpoint "+endpoint)
	must(t, os.Remove(fresh.root+"/run/taken"))

	fresh.write("/run/small", "")
	fresh.want(1, rebuild, "[ERROR NumCPU]")
	fresh.want(0, stop+" --abandon")
	if fresh.glob("/etc/kubernetes") != nil || fresh.read(jobFile) != "" {
		t.Fatal("a rebuild that failed its checks has left something")
	}
	must(t, os.Remove(fresh.root+"/run/small"))

	for i := range fresh.result(rebuild + " --dry-run").Steps {
		fresh.interrupt(rebuild, i+1)
		fresh.forgetLastStep()
		fresh.reboot()
		fresh.interrupt(rebuild, i+1)
	}
	fresh.refuses(rebuild+" --advertise-address 10.0.0.3", "the unfinished rebuild has another")
	fresh.write("/run/race", "")
	fresh.want(5, rebuild, "answers at the control-plane endpoint", "are stopped again")
	if !fresh.isHeldStopped() || fresh.has(manifests+"kube-apiserver.yaml") {
		t.Fatal("the control plane goes on serving beside another one")
	}
	must(t, os.Remove(fresh.root+"/run/taken"))
	fresh.want(0, rebuild, "delete node cp1", "node rejoin --endpoints https://10.0.0.2:2379")
	wantVoters(t, "first", fresh)
	fresh.want(0, "get --prefix etcdkit/continues/", "!clusterID")
	if !strings.Contains(fresh.read(manifests+"kube-scheduler.yaml"), "--profiling=false") || !strings.Contains(fresh.read(fresh.settings()), "=existing") {
		t.Error("an edit of a manifest is lost, or etcd would start a new cluster on an empty disk")
	}
	if got := owner.Of(fresh.root + "/etc/kubernetes/pki/sa.key"); got == nil || got.UID != 321 {
		t.Errorf("a key belongs to %v, not to the user with the name of its old owner", got)
	}
}
