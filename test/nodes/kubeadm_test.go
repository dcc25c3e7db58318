//go:build nodes

package nodes_test

import (
	"encoding/binary"
	"os"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
)

const (
	restoreGuide  = "restore.md"
	disasterGuide = "outage.md"
	replicas      = 3 // of the shop
)

// This test comes first, while the manifest of the first node would still start a cluster of its own.
func TestDamagedFirstNode(t *testing.T) {
	s := useSite(t)
	mark, containers := s.mark(), s.containers(replicas)
	s.cp1.run("kill -STOP $(pidof etcd)")
	s.cp1.await("[ $(ps -Lo state= -p $(pidof etcd) | sort -u) = T ]")
	s.cp1.tearLastCommit()
	s.cp1.run("kill -KILL $(pidof etcd)")
	s.cp1.awaitPanic()
	s.cp2.await("etcdkit endpoint health")
	s.cp1.job("backup") // from another member

	r := beginRecovery(t)
	r.run(s.cp1, advised(t, r.wantExit(badVerdict, s.cp1, "etcdkit health"), "etcdkit node "))
	s.wantOneCluster(mark)
	s.wantContainers(containers)
	s.cp1.run(block(t, disasterGuide, "check consistency"))
}

func TestWipedMemberInAShellOfEtcdctl(t *testing.T) {
	beforeARelease(t)
	const shell = "export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=https://127.0.0.1:2379 ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt " +
		"ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key\n"
	s := useSite(t)
	mark := s.mark()
	s.cp2.run("etcdkit node stop --yes; rm -r /var/lib/etcd/member")
	s.cp2.run(shell + "etcdkit snapshot save --cluster /root/from-a-peer.db")

	r := beginRecovery(t)
	r.run(s.cp2, shell+advised(t, r.wantExit(badVerdict, s.cp2, shell+"etcdkit health", "has stored nothing"), "etcdkit node "))
	s.wantOneCluster(mark)
}

func TestRestoreOfThreeNodes(t *testing.T) {
	s := useSite(t)
	step := func(text string) string { return block(t, restoreGuide, text) }
	mark, containers := s.mark(), s.containers(replicas)
	s.cp1.job("backup")
	s.mark()
	s.cp1.startPod("mistake")
	seen := s.cp1.revision()

	// Not on the node of the backup job, which must follow by itself.
	r := beginRecovery(t)
	r.run(s.cp2, step("scp "))
	r.wantExit(refused, s.cp2, step("--dry-run"), "cp1", "cp3")
	r.run(s.cp1, step("node stop"))
	s.cp2.wantExit(refused, confirmed(step("restore @main/latest\n")), "cp3")
	r.run(s.cp3, step("node stop"), "no quorum")
	r.run(s.cp2, step("restore @main/latest\n"))
	s.cp2.wantMark(mark)
	if got := s.cp2.revision(); got <= seen {
		t.Errorf("the revision is %d, but clients have seen %d", got, seen)
	}
	s.cp1.wantExit(refused, "etcdkit node start --yes", "etcdkit node rejoin")
	r.run(s.cp1, step("node rejoin"))
	r.run(s.cp3, step("node rejoin"))
	s.wantOneCluster(mark)
	r.finish(s.cp2)

	s.wantJobsToGoOn(s.cp1)
	s.wantContainers(containers)
	s.cp1.startPod("mistake")
	s.cp1.run(s.cp1.kubectl("delete deployment mistake"))
	for _, n := range s.nodes {
		n.run("etcdkit kube get deployment mistake -n shop --from $(ls -d /var/lib/etcd/member.old-* | tail -1)")
	}
}

// The archiver runs all the time, so it must also follow the restored cluster.
func TestRestoreAfterAllObjectsWereDeleted(t *testing.T) {
	s := useSite(t)
	step := func(text string) string { return block(t, restoreGuide, text) }
	mark := s.mark()
	s.cp1.job("backup")
	s.cp1.run(`sed '/^ExecStart/s/$/ --interval 2s/' /usr/local/lib/systemd/system/etcdkit-archive.service >/run/systemd/system/etcdkit-archive.service
		systemctl daemon-reload; systemctl start etcdkit-archive`)
	s.awaitArchive()
	s.awaitArchive() // the first write may be in the base, but this one is only in the change log
	s.cp1.run("scp -p vault:/etc/etcdkit/backup.key /etc/etcdkit/")
	s.cp1.wantExit(refused, step("--dry-run"), "the change log continues", "/@end")

	const newest = "etcdkit snapshot list @main -o name 2>/dev/null | tail -1"
	before := s.cp1.run(newest)
	s.cp1.run("etcdkit del --prefix /registry/ --yes --force")
	s.cp1.wantExit(1, "systemctl start etcdkit-backup")
	s.cp1.run("systemctl reset-failed etcdkit-backup")
	if s.cp1.run(newest) == before {
		t.Fatal("the job has failed without storing a backup")
	}

	// At its next start, the control plane creates more than half of the keys again.
	for _, n := range s.nodes {
		n.run("kill -KILL $(pidof kube-apiserver kube-controller-manager) || :")
	}
	s.cp1.await(`[ "$(etcdkit get /registry/clusterrolebindings/ --prefix --keys-only | grep -c .)" -ge 40 ]`)
	s.cp1.await(`[ "$(etcdkit get /registry/namespaces/kube-system --keys-only)" ]`)
	for range 2 {
		s.cp1.wantExit(badVerdict, "etcdkit job run backup", "has lost data", "etcdkit node restore @main/")
	}

	const members = "for n in cp1 cp2 cp3; do ssh $n pidof etcd; done"
	running := s.vault.run(members)
	r := beginRecovery(t)
	r.wantExit(badVerdict, s.cp1, step("snapshot verify"), "has lost data")
	r.wantExit(refused, s.cp1, step("--dry-run"), "has lost data")
	refusal := r.wantExit(refused, s.cp1, step("restore @main/latest\n"), "has lost data", "before the loss")
	if now := s.vault.run(members); now != running {
		t.Fatalf("the refusal has changed the processes of etcd from %q to %q", running, now)
	}
	r.run(s.cp2, step("node stop"))
	r.run(s.cp3, step("node stop"))
	r.run(s.cp1, advised(t, refusal, "etcdkit node restore"))
	r.run(s.cp2, step("node rejoin"))
	r.run(s.cp3, step("node rejoin"))
	s.wantOneCluster(mark)
	r.finish(s.cp1)

	s.awaitArchive()
	s.cp1.run("systemctl stop etcdkit-archive")
	s.wantJobsToGoOn(s.cp1)
	s.cp1.run(s.cp1.kubectl("delete pods --all --wait=false")) // the kubelets have seen these pods deleted
	s.containers(replicas)
}

// finish follows the section "After the restore".
func (r *recovery) finish(m *machine) {
	r.t.Helper()
	m.await("etcdkit health") // a member of a busy machine can lag for a moment
	r.run(m, block(r.t, restoreGuide, "snapshot save")+block(r.t, restoreGuide, "rm /etc/etcdkit/backup.key"))
}

func TestStopHoldsAcrossAReboot(t *testing.T) {
	s := useSite(t)
	s.cp3.run("cp /etc/kubernetes/manifests/etcd.yaml{,.bak}")
	s.cp3.run(advised(t, s.cp3.wantExit(refused, "etcdkit node stop --yes"), "mv "))
	s.cp3.run("etcdkit node stop --yes")
	s.cp3.wantExit(1, "pidof etcd kube-apiserver")
	mark := s.mark()
	const witness = "/etc/kubernetes/manifests/witness.yaml" // shows when the kubelet has started the static pods
	s.cp3.write(witness, s.cp1.run("kubectl run witness --image example.test/app:1 --dry-run=client -o yaml -- witness"))
	s.cp3.reboot()
	s.cp3.await("pgrep -f 'app [w]itness'")
	s.cp3.wantExit(1, "pidof etcd kube-apiserver")
	s.cp3.run("rm " + witness)
	s.cp1.wantExit(refused, "etcdkit node restart --yes", "would lose its quorum")
	r := beginRecovery(t)
	r.run(s.cp3, "etcdkit node start")
	for _, n := range s.nodes { // without a pause, each restart must find the previous node in service
		before := n.run("pidof etcd kube-apiserver")
		r.run(n, "etcdkit node restart", "the API server is ready, and reads Secrets")
		n.run("for pid in " + strings.TrimSpace(before) + "; do [ ! -e /proc/$pid ]; done")
	}
	s.wantOneCluster(mark)
}

func TestInterruptedRejoin(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	mark, rejoin := s.mark(), block(t, disasterGuide, "node rejoin")
	r := beginRecovery(t)
	r.interrupt(s.cp3, rejoin, "INT", "[ ! -e /etc/kubernetes/manifests/kube-apiserver.yaml ]")
	r.interrupt(s.cp3, rejoin, "HUP", "[ ! -e /etc/kubernetes/manifests/etcd.yaml ]")
	r.interrupt(s.cp3, rejoin, "KILL", "[ -e /etc/kubernetes/manifests/etcd.yaml ]") // the learner starts
	s.cp3.reboot()
	r.run(s.cp3, rejoin)
	s.wantOneCluster(mark)
}

func TestLostQuorum(t *testing.T) {
	s := useSite(t)
	rig(t, "off", "cp2")
	mark := s.mark() // is in no backup, and not on cp2
	rig(t, "off", "cp3")
	must(t, os.RemoveAll(s.cp1.path("/mnt/m2")))
	must(t, os.CopyFS(s.cp1.path("/mnt/m2/var/lib/etcd/member"), os.DirFS(s.cp2.path("/var/lib/etcd/member"))))
	s.cp1.run("rm -f /root/before.db")

	o := s.operator(mark)
	o.facts[distro.MachinesAreOff] = true
	first := o.ask(s.cp1)
	if first == nil || first.exitCode != badVerdict {
		t.Fatalf("want a bad verdict: %v", first)
	}

	// The guide takes more precautions, and arrives at the same command.
	r := &recovery{t: t}
	r.run(s.cp1, block(t, disasterGuide, "before.db"))
	r.run(s.cp1, "etcdkit node stop")
	restore := advised(t, r.run(s.cp1, block(t, disasterGuide, "db rank")), "etcdkit node restore /var/lib/etcd")
	s.cp1.wantExit(refused, confirmed(restore), "--lost cp2,cp3")
	advised(t, first.Next, strings.TrimSpace(block(t, disasterGuide, "node restore /var/lib/etcd")))
	o.take(first)
	s.cp1.wantMark(mark)

	o.mark = s.mark() // only the restored cluster has it
	rig(t, "boot", "cp2", "cp3")
	s.cp2.await("etcdkit endpoint health") // the two have revived the old cluster
	o.follow()
	s.wantOneCluster(o.mark)
	s.wantJobsToGoOn(s.cp1)
}

func TestRescue(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	mark := s.mark()
	rig(t, "off", "cp1", "cp2", "cp3")
	for _, n := range s.nodes {
		n.tearLastCommit()
	}
	rig(t, "boot", "cp1", "cp2", "cp3")
	for _, n := range s.nodes {
		n.awaitPanic()
	}
	s.cp1.run("rm -rf /mnt/* rescued.db")

	r := beginRecovery(t)
	out := r.wantExit(cannotTell, s.cp1, "etcdkit health")
	for _, n := range s.nodes {
		r.run(n, advised(t, out, "etcdkit node stop"))
	}
	r.run(s.cp1, "scp -rp cp2:/var/lib/etcd/member /mnt/cp2\nscp -rp cp3:/var/lib/etcd/member /mnt/cp3")
	out = r.run(s.cp1, "etcdkit snapshot rescue /var/lib/etcd /mnt/cp2 /mnt/cp3 --to rescued.db", "COMPLETE:")
	out = r.run(s.cp1, advised(t, out, "etcdkit node restore"))
	for _, n := range s.nodes[1:] {
		r.run(n, advised(t, out, "etcdkit node rejoin"))
	}
	s.wantOneCluster(mark)
	s.wantJobsToGoOn(s.cp1)
}

// tearLastCommit zeroes the root page of the newest commit of the database, as a disk that has lost a write would.
func (m *machine) tearLastCommit() {
	m.t.Helper()
	const pageSize, rootAt, commitAt = 4096, 32, 64 // in each of the two meta pages
	path := m.path("/var/lib/etcd/member/snap/db")
	db, err := os.ReadFile(path)
	must(m.t, err)
	meta, number := db, binary.LittleEndian.Uint64
	if number(db[pageSize+commitAt:]) > number(db[commitAt:]) {
		meta = db[pageSize:]
	}
	clear(db[number(meta[rootAt:])*pageSize:][:pageSize])
	must(m.t, os.WriteFile(path, db, 0o600))
}

// awaitPanic waits until the kubelet has tried to start a damaged etcd.
func (m *machine) awaitPanic() {
	m.t.Helper()
	m.await("grep -c panic $(ls -t /var/log/pods/*/etcd/*.log | head -1)")
}
