//go:build nodes

package nodes_test

import (
	"regexp"
	"strings"
	"testing"
)

const (
	apiManifest   = "/etc/kubernetes/manifests/kube-apiserver.yaml"
	killAPIServer = "; kill -KILL $(pidof kube-apiserver) || :"
	// Only cp1 keeps its API server, because kubeadm upgrades no node without controllers.
	removeAPIServer = "rm " + apiManifest + killAPIServer
)

// follow runs one health check, which must name a cause, and then the commands of that problem's next step.
func (r *recovery) follow(m *machine, code int, cause string, beginnings ...string) {
	r.t.Helper()
	out := r.wantExit(code, m, "etcdkit health")
	at := regexp.MustCompile(strings.ReplaceAll(cause, " ", `\s+`)).FindStringIndex(out)
	if at == nil {
		r.t.Fatalf("health does not say %q", cause)
	}
	for _, beginning := range beginnings {
		r.run(m, advised(r.t, out[at[0]:], beginning))
	}
	m.await("etcdkit health --sample 0 --max-latency 1m --strict")
}

func TestTroubleshooting(t *testing.T) {
	s := useSite(t)
	s.cp2.run(removeAPIServer)
	r, m := beginRecovery(t), s.cp3
	const manifest = "/etc/kubernetes/manifests/etcd.yaml"

	m.wantExit(cannotTell, "setpriv --reuid 65534 etcdkit health", "next: only root can read")

	m.run("systemctl stop kubelet; kill -KILL $(pidof etcd)")
	m.await("! pidof etcd")
	r.follow(m, badVerdict, "etcd is stopped", "systemctl ", "etcdkit node ")

	m.await(m.kubectl("get --raw /readyz"))
	m.run(`sed -i 's/^    - etcd$/&\n    - --enable-v2=true/' ` + manifest)
	m.await("! pidof etcd")
	r.follow(m, badVerdict, "does not start with --enable-v2", "sed ", "etcdkit node ")

	s.cp1.await("etcdkit member remove cp3 --yes --force")
	m.await("grep -q 'permanently removed' $(ls -t /var/log/pods/*_etcd-*/etcd/*.log | head -1); ! pidof etcd")
	r.follow(m, cannotTell, "was removed from its cluster", "etcdkit node ")

	m.run(removeAPIServer)
	m = s.cp1
	m.run("cd /etc/kubernetes/pki/etcd; openssl x509 -in ca.crt -signkey ca.key -days -1 -out new; mv new ca.crt")
	r.follow(m, cannotTell, `the CA \S+ \S+ expired`, "cp ")

	m.run(`cd /etc/kubernetes/pki; openssl req -new -config /dev/null -key apiserver-etcd-client.key -subj /CN=kube-apiserver-etcd-client |
		openssl x509 -req -CA etcd/ca.crt -CAkey etcd/ca.key -days -1 -extfile <(echo extendedKeyUsage=clientAuth) -out apiserver-etcd-client.crt`)
	m.turnOffEncryption() // the same restart
	m.await("grep -q 'expired certificate' /var/log/pods/*_kube-apiserver-*/*/*.log || grep -q 'x509: certificate has expired' /var/log/pods/*_etcd-*/*/*.log")
	r.follow(m, badVerdict, "the API server's client certificate", "kubeadm ")
	m.await(m.kubectl("get --raw /readyz"))

	r.encrypt(m)
	rig(t, "off", "cp1", "cp2", "cp3") // the next test needs the first state
}

// turnOffEncryption does what an upgrade does to a setting that was made by hand, and deletes the Secrets.
func (m *machine) turnOffEncryption() {
	m.run("sed -i /encryption-provider-config/d " + apiManifest + killAPIServer)
	m.wantExit(badVerdict, "etcdkit secrets scan", "has no --encryption-provider-config")
	m.run("etcdkit del --prefix /registry/secrets/ --yes --force")
}

// encrypt follows the steps of the scan, until Secrets are encrypted.
func (r *recovery) encrypt(m *machine) {
	m.await("kubectl -n shop create secret generic db --from-literal a=b")
	out := r.wantExit(badVerdict, m, "etcdkit secrets scan")
	step := func(beginning string) string { return advised(r.t, out, beginning) }
	r.run(m, step("(umask 077; set -C; printf"))
	r.run(m, step("(umask 077; set -C; mkdir"))
	settings := regexp.MustCompile("`(extraArgs.*?)`.*?`(.*?)`").FindStringSubmatch(strings.Join(strings.Fields(out), " "))
	m.write("/root/edit.sed", "s|apiServer: {}|apiServer: {"+settings[1]+", "+settings[2]+"}|")
	r.run(m, "KUBE_EDITOR='sed -i -f /root/edit.sed' "+step("kubectl -n kube-system edit"), "edited")
	r.run(m, step("kubeadm upgrade"))
	r.run(m, step("sed "))
	m.wantExit(badVerdict, "etcdkit secrets scan", "has not loaded")
	r.run(m, step("etcdkit node "))
	m.await("kubectl get --raw /readyz")
	r.run(m, step("kubectl get secrets"))
	if out := r.run(m, "etcdkit secrets scan --decrypt-check", "secretbox"); strings.Contains(out, "next steps") {
		r.t.Error("steps are left")
	}
	out = r.wantExit(badVerdict, m, strings.Replace(step("etcdkit secrets scan DATADIR"), "DATADIR", "/var/lib/etcd", 1))
	r.run(m, step("etcdkit defrag-all")+" --yes")
	m.run("etcdkit secrets scan --place live,history")
}
