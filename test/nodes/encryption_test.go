//go:build nodes

package nodes_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/secrets"
)

// The operator scans again after each step, and takes the next command from that scan.
func TestEncryptionToTheLastBackup(t *testing.T) {
	beforeARelease(t)
	m, _ := singleNode(t)
	r := beginRecovery(t)
	const password = "in-clear-text"
	m.run("kubectl -n shop create secret generic early --from-literal a=" + password)
	m.run("etcdkit snapshot init /var/backups/etcd/; etcdkit snapshot save; etcdkit snapshot verify --latest")
	scan, out := "etcdkit secrets scan", ""
	next := func(beginning string, texts ...string) string {
		out = r.wantExit(badVerdict, m, scan, texts...)
		return advised(t, out, beginning)
	}

	r.run(m, next("(umask 077; set -C; { printf"))
	r.run(m, next("(umask 077; set -C; mkdir"))
	// cp5 is outside the cluster. It also stands in for another control-plane node.
	rig(t, "wipe", "cp5")
	rig(t, "boot", "cp5")
	outside := &machine{t: t, name: "cp5"}
	r.run(m, strings.Replace(next("scp "), "HOST", outside.name, 1))
	r.run(m, strings.Replace(next("ssh "), "NODE", outside.name, 1))
	outside.run("cmp encryption-cp4-*.yaml /etc/kubernetes/encryption/config.yaml")
	edit := next("kubectl -n kube-system edit")
	_, settings, _ := strings.Cut(out, edit+"\n\n")
	settings, _, _ = strings.Cut(settings, "\n\n")
	m.write("/root/pasted", settings+"\n")
	m.write("/root/edit.sed", "/apiServer: {}/{s/ {}//;r /root/pasted\n}")
	r.run(m, "KUBE_EDITOR='sed -i -f /root/edit.sed' "+edit, "edited")
	check := next(scan + " -o wide")
	m.wantExit(1, check)
	r.run(m, next("kubeadm upgrade"))
	r.run(m, check, secrets.Loaded)
	r.run(m, next("sed "))
	m.wantExit(1, check)
	r.run(m, next("etcdkit node ", "has not loaded"))
	m.await("kubectl get --raw /readyz")
	r.run(m, next(scan+" -o wide", "1. check that every API server"), secrets.Loaded)
	r.run(m, next("kubectl get secrets"))

	live := scan + " --decrypt-check"
	scan = advised(t, r.run(m, live, "secretbox", "1. scan a member's data directory"), scan+" /var/lib/etcd")
	r.run(m, next("etcdkit defrag-all")+" --yes")
	r.run(m, next("etcdkit snapshot save @main", "the WAL only has to age out"))
	prune := next("etcdkit snapshot prune")
	r.run(m, prune, "would delete")
	r.run(m, strings.Replace(prune, "--dry-run", "", 1))
	m.run(`[ $(ls /var/backups/etcd/*/*.db.* | wc -l) = 1 ]; etcdkit snapshot copy latest left.db; if grep -q ` + password + ` left.db; then exit 1; fi`)

	const findKey = "grep -oP 'secret: \\K[^}]+' /etc/kubernetes/encryption/config.yaml | grep -rlFf - /root"
	m.run(findKey, secrets.WorkingCopy)
	r.run(m, next("grep ", "last, when the key is stored"))
	m.wantExit(1, findKey)
	outside.run("grep secret: encryption-cp4-*.yaml | ssh cp4 grep -qFf - /etc/kubernetes/encryption/config.yaml")
	end := r.run(m, live, "done: nothing is left to do") + r.wantExit(badVerdict, m, scan, "done: nothing is left to do", "only has to age out")
	if strings.Contains(end, "next steps") {
		t.Error("steps are left")
	}
	m.run("kubectl -n shop get secret early -o jsonpath='{.data.a}' | base64 -d", password)
	rig(t, "wipe", "cp4", "cp5")
}
