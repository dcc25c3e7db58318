//go:build nodes

package nodes_test

import (
	"regexp"
	"strings"
	"testing"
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

	r.run(m, next("(umask 077; set -C; printf"))
	r.run(m, next("(umask 077; set -C; mkdir"))
	edit := next("kubectl -n kube-system edit")
	settings := regexp.MustCompile("`(extraArgs.*?)`.*?`(.*?)`").FindStringSubmatch(strings.Join(strings.Fields(out), " "))
	m.write("/root/edit.sed", "s|apiServer: {}|apiServer: {"+settings[1]+", "+settings[2]+"}|")
	r.run(m, "KUBE_EDITOR='sed -i -f /root/edit.sed' "+edit, "edited")
	r.run(m, next("kubeadm upgrade"))
	r.run(m, next("sed "))
	r.run(m, next("etcdkit node ", "has not loaded"))
	m.await("kubectl get --raw /readyz")
	r.run(m, next("kubectl get secrets"))
	if rest := r.run(m, scan+" --decrypt-check", "secretbox"); strings.Contains(rest, "next steps") {
		t.Error("steps are left for the live cluster")
	}

	scan = advised(t, out, scan+" /var/lib/etcd")
	r.run(m, next("etcdkit defrag-all")+" --yes")
	r.run(m, next("etcdkit snapshot save @main"))
	prune := next("etcdkit snapshot prune")
	r.run(m, prune, "would delete")
	r.run(m, strings.Replace(prune, "--dry-run", "", 1))
	m.run(`[ $(ls /var/backups/etcd/*/*.db.* | wc -l) = 1 ]; etcdkit snapshot copy latest left.db; if grep -q ` + password + ` left.db; then exit 1; fi`)
	rig(t, "wipe", "cp4")
}
