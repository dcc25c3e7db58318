//go:build nodes

package nodes_test

import (
	"regexp"
	"strings"
	"testing"
)

const (
	manifest      = "/etc/kubernetes/manifests/etcd.yaml"
	apiManifest   = "/etc/kubernetes/manifests/kube-apiserver.yaml"
	killAPIServer = "; kill -KILL $(pidof kube-apiserver) || :"
	// Only cp1 keeps its API server, because kubeadm upgrades no node without controllers.
	removeAPIServer = "rm " + apiManifest + killAPIServer
	// unknownFailure is a last message of etcd that is not in the table of causes.
	unknownFailure = "invalid auth options"
)

// diagnose runs one health check, which must name a cause, and returns its output from there on.
func (r *recovery) diagnose(m *machine, code int, cause string) string {
	r.t.Helper()
	out := r.wantExit(code, m, "etcdkit health")
	at := regexp.MustCompile(strings.ReplaceAll(cause, " ", `\s+`)).FindStringIndex(out)
	if at == nil {
		r.t.Fatalf("health does not say %q", cause)
	}
	return out[at[0]:]
}

// repair runs commands of a next step, after which the cluster must become healthy.
func (r *recovery) repair(m *machine, out string, beginnings ...string) {
	r.t.Helper()
	for _, beginning := range beginnings {
		r.run(m, advised(r.t, out, beginning))
	}
	m.await("etcdkit health --sample 0 --max-latency 1m --strict")
}

func (r *recovery) follow(m *machine, code int, cause string, beginnings ...string) {
	r.t.Helper()
	r.repair(m, r.diagnose(m, code, cause), beginnings...)
}

// search is a fault whose first step only shows the culprit, which the operator then removes.
type search struct{ cause, step, culprit, removal string }

func (r *recovery) search(m *machine, s search) {
	r.t.Helper()
	out := r.diagnose(m, badVerdict, s.cause)
	r.run(m, advised(r.t, out, s.step), s.culprit)
	m.run(s.removal)
	r.repair(m, out, "etcdkit node ")
}

func TestTroubleshooting(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	s.cp2.run(removeAPIServer)
	r, m := beginRecovery(t), s.cp3

	m.wantExit(cannotTell, "setpriv --reuid 65534 etcdkit health", "next: only root can read")

	m.run("systemctl stop kubelet; kill -KILL $(pidof etcd)")
	m.await("! pidof etcd")
	r.follow(m, badVerdict, "etcd is stopped", "systemctl ", "etcdkit node ")

	m.await(m.kubectl("get --raw /readyz"))
	m.run(`sed -i 's/^    - etcd$/&\n    - --enable-v2=true/' ` + manifest)
	m.await("! pidof etcd")
	r.follow(m, badVerdict, "does not start with --enable-v2", "sed ", "etcdkit node ")

	m.run(`sed -i 's/^    - etcd$/&\n    - --auth-token=other/' ` + manifest + "; systemctl restart kubelet")
	m.await("grep -q 'fatal.*" + unknownFailure + "' /var/log/pods/*_etcd-*/etcd/*.log; ! pidof etcd")
	r.search(m, search{unknownFailure, "tail ", unknownFailure, "sed -i /auth-token/d " + manifest})

	s.cp1.await("etcdkit member remove cp3 --yes --force")
	// After the first end, the kubelet starts etcd again at once, and health would find a log that has just begun.
	m.await("[ $(grep -l 'permanently removed' $(ls -t /var/log/pods/*_etcd-*/etcd/*.log | head -2) | wc -l) = 2 ]; ! pidof etcd")
	r.follow(m, cannotTell, "was removed from its cluster", "etcdkit node ")

	m.run(removeAPIServer)
	m = s.cp1
	m.run("cd /etc/kubernetes/pki/etcd; openssl x509 -in ca.crt -signkey ca.key -days -1 -out new; mv new ca.crt")
	r.follow(m, cannotTell, `the CA \S+ \S+ expired`, "(test -e ")

	m.run(`cd /etc/kubernetes/pki; openssl req -new -config /dev/null -key apiserver-etcd-client.key -subj /CN=kube-apiserver-etcd-client |
		openssl x509 -req -CA etcd/ca.crt -CAkey etcd/ca.key -days -1 -extfile <(echo extendedKeyUsage=clientAuth) -out apiserver-etcd-client.crt`)
	m.turnOffEncryption() // the same restart
	m.await("grep -q 'expired certificate' /var/log/pods/*_kube-apiserver-*/*/*.log || grep -q 'x509: certificate has expired' /var/log/pods/*_etcd-*/*/*.log")
	r.follow(m, badVerdict, "the API server's client certificate", "kubeadm ", "etcdkit node restart")
	m.await(m.kubectl("get --raw /readyz"))

	rig(t, "off", "cp1", "cp2", "cp3") // the next test needs the first state
}

// With its first manifest and no data, the first node starts a cluster of its own, with its first member ID.
func TestFirstNodeLosesItsData(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	r, m, mark := beginRecovery(t), s.cp1, s.mark()
	m.run("grep -x '.*--initial-cluster=[^,]*' " + manifest + "; cp " + manifest + " /root/first.yaml; etcdkit move-leader cp2")
	const startEmpty = `etcdkit node stop --yes; rm -r /var/lib/etcd/member
		cd /etc/kubernetes; cp /root/first.yaml stopped-manifests/etcd.yaml; mv stopped-manifests/* manifests`
	firstChange := func(on *machine, finding, want string) string {
		advice := on.await("out=$(etcdkit health || :); grep -A12 '" + finding + "' <<<$out | grep -vx ' *etcdkit health'")
		command := advised(t, advice, "etcdkit ")
		if !strings.Contains(command, want) {
			t.Fatalf("want %q as the first change:\n%s", want, advice)
		}
		return command
	}

	m.run(startEmpty) // the leader still knows that ID, and its first message ends etcd
	r.run(m, strings.Replace(firstChange(m, "has lost entries", "node rejoin"), "URL", "https://10.99.0.12:2379", 1))
	m.wantMark(mark)

	m.run(startEmpty) // now it keeps running, and the API server fills it
	m.await(`[ "$(etcdkit get /registry/namespaces/kube-system --keys-only)" ]`)
	firstChange(s.cp2, "ANOTHER CLUSTER", "node stop")
	advice := m.await("out=$(etcdkit health || :); grep -A30 'this etcd is alone' <<<$out")
	rejoin := advised(t, advice, "etcdkit node rejoin")
	r.run(m, advised(t, advice, "etcdkit node stop"))
	m.wantExit(refused, strings.TrimSuffix(rejoin, " --force")+" --yes", "lacks the oldest keys", "add --force")
	r.run(m, rejoin, "lacks the oldest keys")
	s.wantOneCluster(mark)
}

// turnOffEncryption does what an upgrade does to a setting that was made by hand, and deletes the Secrets.
func (m *machine) turnOffEncryption() {
	m.run("sed -i /encryption-provider-config/d " + apiManifest + killAPIServer)
	m.wantExit(badVerdict, "etcdkit secrets scan", "has no --encryption-provider-config")
	m.run("etcdkit del --prefix /registry/secrets/ --yes --force")
}
