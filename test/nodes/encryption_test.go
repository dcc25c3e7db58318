//go:build nodes

package nodes_test

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/node/encryption"
)

const (
	encrypt     = distro.EncryptCommand + " --yes"
	earlySecret = "in-clear-text"

	// client reads and updates Secrets through each API server in turn, until the file "end" exists.
	client = `for i in $(seq 100000); do
		[ ! -e /root/end ] || exit 0
		kubectl="kubectl --kubeconfig /etc/kubernetes/admin.conf --server https://cp$((i % 3 + 1)):6443 --request-timeout 20s -n shop"
		$kubectl patch secret busy -p '{"stringData":{"k'$i'":"v"}}' >/dev/null 2>>/root/failed && echo k$i >>/root/written
		$kubectl get secrets >/dev/null 2>>/root/failed
		sleep 1
	done`
	// lacksKey matches what an API server answers and logs about a Secret that it cannot decrypt.
	lacksKey = "unable to transform|no matching (prefix|key)|tried to read encrypted|StorageReadError"
)

// plainSite returns the site without its hand-made encryption, and with a client that uses Secrets.
func plainSite(t *testing.T) *site {
	t.Cleanup(func() { must(t, os.RemoveAll(inRig("passed"))) }) // the other tests need the first settings
	s := useSite(t)
	s.cp1.run("etcdkit del --prefix /registry/secrets/ --yes --force")
	for _, n := range s.nodes {
		// A kubelet that has reached no API server since its start would keep the old pod.
		n.run("sed -i /encryption-provider-config/d " + apiManifest + "; systemctl restart kubelet" + killAPIServer)
	}
	for _, n := range s.nodes {
		n.await("pgrep -a kube-apiserver | grep -v encryption-provider-config; " + n.kubectl("get --raw /readyz"))
	}
	s.cp1.await("pods=$(" + s.cp1.kubectl("get pods -n kube-system -o yaml") + "); ! grep -e --encryption-provider-config <<<$pods")
	s.cp1.run("for name in db busy early; do " + s.cp1.kubectl("create secret generic $name --from-literal a="+earlySecret) + "; done")
	s.cp1.run(s.cp1.kubectl(`patch secret early -p '{"immutable":true}'`))
	s.beginClient()
	return s
}

func (s *site) beginClient() {
	s.t.Helper()
	s.cp1.write("/root/client", client)
	s.cp1.run("touch written failed; systemd-run --unit client bash /root/client")
}

// endClient checks that the client has lost no write, and that no API server has ever lacked a key.
func (s *site) endClient() {
	s.t.Helper()
	s.cp1.run("touch end")
	s.cp1.await("! systemctl is-active client")
	s.t.Log(s.cp1.run(`echo the client has written $(wc -l <written) times, and failed $(wc -l <failed) times; [ -s written ]`))
	s.cp1.run(s.cp1.kubectl(`get secret busy -o go-template='{{range $k, $v := .data}}{{println $k}}{{end}}' >stored`))
	s.cp1.wantExit(1, "grep -vxFf stored written")
	s.cp1.wantExit(1, "grep -E '"+lacksKey+"' failed")
	for _, n := range s.nodes {
		n.wantExit(1, "grep -rhE -m 3 '"+lacksKey+"' /var/log/pods/*kube-apiserver*")
	}
}

// begin runs a command in the background, as in a terminal of its own.
func (m *machine) begin(command string) {
	m.t.Helper()
	m.write("/root/terminal", command+" >/root/screen 2>&1; echo $? >/root/code")
	m.run("rm -f screen code; systemd-run --setenv HOME=/root bash /root/terminal")
}

// screen waits until that command has printed a text, or has ended.
func (m *machine) screen(text string) string {
	m.t.Helper()
	return m.run("until grep -qs '" + text + "' screen || [ -s code ]; do sleep .5; done; cat screen")
}

// end waits until that command has succeeded.
func (m *machine) end(texts ...string) string {
	m.t.Helper()
	out := m.run("for _ in $(seq 330); do [ ! -s code ] || break; sleep 1; done; cat screen; exit $(cat code || echo 124)", texts...)
	m.t.Logf("%s:\n%s", m.name, out)
	return out
}

// wantKeys checks that all nodes have one private file with so many keys, and that no key is anywhere else.
func (s *site) wantKeys(count string) {
	s.t.Helper()
	sum := s.cp1.run("sha256sum " + encryption.File)
	for _, n := range s.nodes {
		n.run("sha256sum "+encryption.File, sum)
		n.run("[ $(stat -c %a " + encryption.File + ") = 600 ]; [ $(grep -c secret: " + encryption.File + ") = " + count + " ]; [ $(ls /etc/kubernetes/encryption | wc -l) = 1 ]")
		n.wantExit(1, `grep -oP 'secret: \K[^}]+' `+encryption.File+" | grep -rlFf - /root /var/lib/etcd /var/log/pods")
	}
}

func keyIn(t *testing.T, out string) string {
	t.Helper()
	key := regexp.MustCompile(`key-[0-9a-f]{10}`).FindString(out)
	if key == "" {
		t.Fatalf("no key is named:\n%s", out)
	}
	return key
}

// The operator has a terminal on each node, and takes each command from the output before it.
func TestEncryptionToTheLastBackup(t *testing.T) {
	s := plainSite(t)
	r := beginRecovery(t)
	s.cp1.job("backup")
	s.cp1.begin(advised(t, r.wantExit(badVerdict, s.cp1, "etcdkit secrets scan"), distro.EncryptCommand) + " --yes")
	out := s.cp1.screen("Ctrl-C")
	r.run(s.cp1, strings.Replace(advised(t, out, "scp "), "HOST", s.vault.name, 1))
	r.run(s.cp1, advised(t, out, "ssh 10.99.0.12 "))
	r.run(s.cp1, advised(t, out, "ssh 10.99.0.13 "))
	s.cp2.begin(advised(t, out, distro.EncryptCommand) + " --yes")
	s.cp3.begin(advised(t, out, distro.EncryptCommand) + " --yes --key-stored " + keyIn(t, out))
	s.cp3.end("Done")
	s.cp2.end("Done")
	out = s.cp1.end("Done", "secretbox")
	s.endClient()
	s.wantKeys("1")
	s.vault.run("grep secret: encryption-key-*.yaml | ssh cp1 grep -qFf - " + encryption.File)
	s.cp1.run("kubectl -n kube-system get configmap kubeadm-config -o yaml", encryption.File, "automatic-reload", "pathType: Directory")

	// The old copies.
	r.run(s.cp1, advised(t, out, "etcdkit defrag-all")+" --yes")
	r.wantExit(badVerdict, s.cp1, advised(t, out, "etcdkit secrets scan /var/lib/etcd"), "only the WAL")
	s.cp1.run("scp -p vault:/etc/etcdkit/backup.key /etc/etcdkit/")
	r.run(s.cp1, advised(t, out, "etcdkit snapshot save"))
	prune := advised(t, out, "etcdkit snapshot prune")
	r.run(s.cp1, prune, "would delete")
	r.run(s.cp1, strings.Replace(prune, "--dry-run", "", 1))
	s.cp1.run(`[ $(etcdkit snapshot list @main -o name | wc -l) = 1 ]; etcdkit snapshot copy latest left.db; if grep -q ` + earlySecret + ` left.db; then exit 1; fi`)

	s.cp1.job("backup")
	s.cp1.run("etcdkit snapshot restore @main/latest --data-dir restored --files-to files; cmp files" + encryption.File + " " + encryption.File)
	s.cp2.run(s.cp2.kubectl("get secret early -o jsonpath='{.data.a}' | base64 -d"), earlySecret)
}

// killAt kills the command as soon as each of some conditions holds, and starts it again for the next one.
func (r *recovery) killAt(m *machine, command string, conditions ...string) {
	r.t.Helper()
	for _, condition := range conditions {
		r.run(m, ": >log; "+command+" >log 2>&1 & until "+condition+"; do kill -0 $! || { cat log; "+condition+"; }; sleep .02; done; kill -KILL $! || :; wait $! || :; cat log")
	}
}

// turn runs the command until it is the turn of another node.
func (r *recovery) turn(m *machine, flags string) (result struct {
	Done bool
	Key  string
	Next []struct{ Command string }
},
) {
	r.t.Helper()
	r.run(m, encrypt+" --no-wait -o json "+flags+" >result")
	must(r.t, json.Unmarshal([]byte(m.run("cat result")), &result))
	return result
}

// handOver stores and copies the key by the steps of a turn on a node, and returns its name.
func (r *recovery) handOver(m *machine) string {
	r.t.Helper()
	result := r.turn(m, "")
	for _, step := range result.Next {
		if step.Command != distro.EncryptCommand {
			r.run(m, strings.Replace(step.Command, "HOST", "vault", 1))
		}
	}
	return result.Key
}

// The operator has a single terminal, which keeps dying.
func TestEncryptionIsKilledRotatedUpgradedAndRestored(t *testing.T) {
	beforeARelease(t)
	const (
		isStaged = "[ -e " + encryption.File + " ]"
		isActive = "tail -1 " + encryption.File + " | grep -q identity"
		reload   = "grep -qs automatic-reload "
	)
	s := plainSite(t)
	r := beginRecovery(t)
	r.killAt(s.cp1, encrypt, "grep -q 'create a key' log", "ls /etc/kubernetes/encryption 2>/dev/null | grep -q yaml", isStaged,
		"[ ! -e "+apiManifest+" ]", reload+"/etc/kubernetes/*/kube-apiserver.yaml", reload+apiManifest)
	first := r.handOver(s.cp1)
	r.killAt(s.cp2, encrypt, isStaged)
	r.turn(s.cp2, "")
	r.wantExit(refused, s.cp3, encrypt, "--key-stored "+first)
	s.cp1.wantExit(1, "etcdkit get --prefix /registry/secrets/ | grep -a k8s:enc")
	r.killAt(s.cp3, encrypt+" --key-stored "+first, "grep -q kubeadm-config log", isActive)
	r.killAt(s.cp2, encrypt, isActive)
	r.killAt(s.cp1, encrypt, isActive, "grep -q 'rewrite all' log")
	r.run(s.cp1, encrypt, "Done")
	s.wantKeys("1")
	mark := s.mark()
	s.cp1.job("backup")

	// Two rotations at once create one key.
	s.cp1.begin(encrypt + " --rotate --no-wait")
	s.cp2.begin(encrypt + " --rotate --no-wait")
	second := keyIn(t, s.cp1.end("Not finished"))
	s.cp2.end("Not finished", second)
	winner, loser := s.cp1, s.cp2
	if code, _ := s.cp2.try("grep -q " + second + " " + encryption.File); code == 0 {
		winner, loser = loser, winner
	}
	r.handOver(winner)
	servers := s.vault.run("for n in cp1 cp2 cp3; do ssh $n pidof kube-apiserver; done")
	winner.begin(encrypt)
	loser.begin(encrypt + " --key-stored " + second)
	r.run(s.cp3, encrypt, "Done", second)
	winner.end("Done")
	loser.end("Done")
	s.vault.run("for n in cp1 cp2 cp3; do ssh $n pidof kube-apiserver; done", servers)
	s.wantKeys("2")

	r.run(s.cp1, "kubeadm upgrade node phase control-plane --etcd-upgrade=false --certificate-renewal=false")
	s.cp1.run(reload + apiManifest + "; ! grep /etc/kubernetes/enc$ " + apiManifest)
	s.cp1.await(s.cp1.kubectl("get secret early"))
	s.endClient()

	s.mark()
	s.cp1.run("scp -p vault:/etc/etcdkit/backup.key /etc/etcdkit/")
	r.run(s.cp2, "etcdkit node stop")
	r.run(s.cp3, "etcdkit node stop")
	r.run(s.cp1, "etcdkit node restore @main/latest")
	r.run(s.cp2, "etcdkit node rejoin")
	r.run(s.cp3, "etcdkit node rejoin")
	s.wantOneCluster(mark)
	r.run(s.cp3, encrypt+" --key-stored "+second, "Done") // the restored Secrets have the first key
	s.wantKeys("2")
}

// The operator has begun by hand, sits at a terminal, and has a backup job.
func TestEncryptionOfOneNodeWithAPassword(t *testing.T) {
	beforeARelease(t)
	m, _ := singleNode(t)
	r := beginRecovery(t)
	const dryRun, noWarning = distro.EncryptCommand + " --dry-run", "out=$(" + distro.EncryptCommand + " --dry-run 2>&1); ! grep -e --node-files <<<$out"
	m.run("etcdkit snapshot init /var/backups/etcd/ --schedule daily; " + noWarning)
	m.run("etcdkit job set backup -- --node-files=false")
	r.run(m, advised(t, r.run(m, dryRun, "the job backup lacks --node-files"), "etcdkit job set")+"; "+noWarning)
	m.run(`mkdir /etc/kubernetes/encryption; printf 'apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n- resources: [secrets]\n` +
		`  providers:\n  - identity: {}\n  - secretbox: {keys: [{name: key1, secret: %s}]}\n' $(head -c 32 /dev/urandom | base64) >` + encryption.File)
	m.run(`etcdkit role add root; etcdkit user add root:made-up; etcdkit user add kube-apiserver-etcd-client --no-password
		for user in root kube-apiserver-etcd-client; do etcdkit user grant-role $user root --yes; done; etcdkit auth enable --yes`)
	r.wantExit(refused, m, encrypt, "add --user")
	m.session = "export ETCDKIT_USER=root:made-up; "
	r.run(m, `printf 'y\ny\n' | script -qec '`+distro.EncryptCommand+`' /dev/null`, "Is the key key1 stored", "Done")
	m.run("[ $(stat -c %a " + encryption.File + ") = 600 ]; kubectl -n shop get secret db")
}

func TestEncryptionWithAnExternalEtcd(t *testing.T) {
	beforeARelease(t)
	bootNew(t, "cp4", "m1", "m2", "m3")
	startDebiansEtcd(t)
	m := &machine{t: t, name: "cp4"}
	m.write("/root/init.yaml", "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: "+m.run("kubeadm version -o short")+
		"\netcd: {external: {endpoints: ['http://10.99.0.21:2379', 'http://10.99.0.22:2379', 'http://10.99.0.23:2379']}}\n")
	m.run("kubeadm init --config init.yaml --skip-token-print --skip-phases addon; kubectl create secret generic early --from-literal a=b")
	r := beginRecovery(t)
	r.run(m, encrypt+" --key-stored "+r.turn(m, "").Key, "Done", "secretbox")
	m.run("kubectl get secret early")
}
