//go:build nodes

package nodes_test

import (
	"os"
	"strings"
	"testing"
)

const moveGuide = "move.md"

// The disk is a bind mount, because the machines have no block devices.
func TestAMemberMovesToANewDisk(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	m, mark, r := s.cp2, s.mark(), beginRecovery(t)
	const units = "/etc/systemd/system/"
	m.write(units+"mnt-ssd.mount", "[Mount]\nWhat=/srv/ssd\nWhere=/mnt/ssd\nOptions=bind\n[Install]\nWantedBy=multi-user.target\n")
	m.run("mkdir /srv/ssd; systemctl enable --now mnt-ssd.mount")

	r.run(m, block(t, moveGuide, "cp -aT"))
	r.run(m, block(t, moveGuide, "var-lib-etcd.mount"))
	r.run(m, block(t, moveGuide, "rm -r"))
	m.wantMark(mark)
	m.reboot()
	m.await(m.kubectl("get --raw /readyz"))
	m.run("[ /var/lib/etcd/member/snap/db -ef /srv/ssd/etcd/member/snap/db ]")
	m.wantNoSuspicion()

	// After a boot without the disk, etcd must not start empty.
	m.run("systemctl disable mnt-ssd.mount; mv " + units + "mnt-ssd.mount .")
	m.reboot()
	m.await("out=$(etcdkit health --sample 0 || :); grep 'is not mounted' <<<$(tr -s ' \n' ' ' <<<$out)")
	m.run("[ -f /var/lib/etcd/member ]")

	m.run("etcdkit node stop --yes; systemctl disable var-lib-etcd.mount; rm -r " + units + "var-lib-etcd.mount mnt-ssd.mount /var/lib/etcd")
	m.run("mv /srv/ssd/etcd /var/lib/; rmdir /srv/ssd; systemctl daemon-reload; etcdkit node start --yes")
	s.wantOneCluster(mark)
}

// The new node also plays the old one, so that the site stays as it was.
func TestANodeIsAddedAndRemoved(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	cp4, mark, r := &machine{t: t, name: "cp4"}, s.mark(), beginRecovery(t)
	bootNew(t, "cp4")
	ofSite := strings.NewReplacer("/etc/kubernetes/encryption/config.yaml", "/etc/kubernetes/enc/enc.yaml", "cp3", "cp4", "kubeadm reset", "kubeadm reset --force")

	r.run(s.cp1, ofSite.Replace(block(t, moveGuide, "tar -chPf")))
	printed := s.cp1.run(block(t, moveGuide, "--print-join-command"))
	must(t, os.CopyFS(cp4.path("/root/patches"), os.DirFS("testdata/kubeadm/patches")))
	r.run(cp4, strings.TrimSpace(advised(t, printed, "kubeadm join"))+" --patches patches >/dev/null")
	cp4.run("rm /etc/kubernetes/manifests/kube-{controller-manager,scheduler}.yaml") // see init.yaml
	cp4.wantMark(mark)
	cp4.run("etcdkit job list", "scp -rp")
	s.cp1.run("grep -q ^AWS_EC2_METADATA /etc/etcdkit/backup.env || echo AWS_EC2_METADATA_DISABLED=true >>/etc/etcdkit/backup.env")
	r.run(cp4, block(t, moveGuide, "job apply"), "backup", "active")
	cp4.await("etcdkit health --sample 0 --max-latency 1m | grep '4 of 4 voters'")

	cp4.run("etcdkit job remove backup --yes")
	r.run(cp4, ofSite.Replace(block(t, moveGuide, "kubectl drain")))
	r.run(s.cp1, ofSite.Replace(block(t, moveGuide, "kubectl delete node")))
	s.wantOneCluster(mark)
}
