//go:build nodes

package nodes_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
)

// awaitJournal waits until a service has logged a pattern since the last change of etcd's manifest.
func (m *machine) awaitJournal(unit, pattern string) {
	m.t.Helper()
	m.await("journalctl -u " + unit + " --since @$(stat -c %Y " + manifest + ") | grep -E '" + pattern + "'")
}

func TestAnImageCannotBePulled(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	r, m, mark := beginRecovery(t), s.cp3, s.mark()
	m.run("cp " + manifest + ` good.yaml; sed -i 's|\(image: .*etcd:\).*|\13.6.99-0|' ` + manifest)
	m.awaitJournal("kubelet", "Error syncing pod.*ErrImagePull")
	out := r.diagnose(m, badVerdict, `(?s)the kubelet logged at .*etcd:3\.6\.99-0.*correct the image`)

	// The operator restarts too early. From then on, the kubelet reaches no API server, and keeps the pod that has failed.
	r.wantExit(1, m, advised(t, out, "etcdkit node ")+" --deadline 45s", "still waiting: the kubelet logged at", "correct the image in "+manifest)
	m.run("cp good.yaml " + manifest)
	r.run(m, "etcdkit node start")
	s.wantOneCluster(mark)
}

func TestAMemoryLimitIsTooLow(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	r, m, mark := beginRecovery(t), s.cp3, s.mark()
	m.run("cp " + manifest + ` good.yaml; etcdkit node stop --yes
		cd /etc/kubernetes; sed -i 's/^    resources:/&\n      limits: {memory: 14Mi}/' stopped-manifests/etcd.yaml; mv stopped-manifests/* manifests`)
	m.awaitJournal("kubelet", "Could not process manifest") // the limit is below the request
	r.diagnose(m, badVerdict, `(?s)the kubelet logged at .*must be less than or equal to memory limit`)

	m.run("sed -i 's/memory: 100Mi/memory: 10Mi/' " + manifest + "; systemctl restart kubelet")
	m.awaitJournal("kubelet", "back-off [24]0s restarting failed container=etcd") // long enough for a check between two runs
	out := r.diagnose(m, badVerdict, `(?s)run out of memory.*its memory limit is 14Mi.*raise or remove the memory limit`)
	m.run("cp good.yaml " + manifest)
	r.run(m, advised(t, out, "etcdkit node "))
	s.wantOneCluster(mark)
}

// The disk is a bind mount, because the machines have no block devices. At their boot, they start mount units, but ignore fstab.
func TestADiskIsNotMounted(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	m := s.cp1
	m.write("/etc/systemd/system/var-lib-etcd.mount",
		"[Unit]\nBefore=kubelet.service\n[Mount]\nWhat=/srv/disk\nWhere=/var/lib/etcd\nOptions=bind\n[Install]\nWantedBy=multi-user.target\n")
	m.run("etcdkit node stop --yes; mv /var/lib/etcd /srv/disk; mkdir /var/lib/etcd; systemctl enable --now var-lib-etcd.mount; etcdkit node start --yes")
	m.wantNoSuspicion()
	m.reboot()
	m.await(m.kubectl("get --raw /readyz"))
	m.wantNoSuspicion()

	o := s.operator(s.mark())
	o.facts[distro.DiskExists] = true
	m.write("/etc/fstab", "/srv/disk /var/lib/etcd none bind,nofail 0 0\n")
	m.run("systemctl disable var-lib-etcd.mount; rm /etc/systemd/system/var-lib-etcd.mount")
	m.wantNoSuspicion()
	m.reboot()
	m.await("[ -e /var/lib/etcd/member/wal ]") // etcd has started empty
	_, out := m.try("etcdkit health")
	t.Log(out)
	first := regexp.MustCompile(`(?s)\n(critical|warning) .*?next:`).FindString(out)
	if !strings.Contains(strings.Join(strings.Fields(first), " "), "names a disk for /var/lib/etcd, but it is not mounted; a mount would hide") {
		t.Fatalf("health does not begin with the mount:\n%s", out)
	}
	if strings.Contains(out, "DATA WAS LOST") || regexp.MustCompile(`etcdkit --endpoints\S* (\S+ )?health`).MatchString(out) {
		t.Errorf("health speaks of a loss, or prints a check without certificates:\n%s", out)
	}
	o.follow()
	m.run("etcdkit node stop --yes; umount /var/lib/etcd; rm -r /etc/fstab /var/lib/etcd; mv /srv/disk /var/lib/etcd; etcdkit node start --yes")
}

// wantNoSuspicion checks a node that is well. It checks once, because a false alarm must not even be brief.
func (m *machine) wantNoSuspicion() {
	m.t.Helper()
	_, out := m.try("etcdkit health --sample 0 --max-latency 1m")
	m.t.Logf("%s# etcdkit health\n%s", m.name, out)
	if found := regexp.MustCompile(`mount|OOM|memory|moved|probe|volume|inodes|each start|yet to join|unknown key`).FindString(out); found != "" {
		m.t.Errorf("health speaks of %q on a node that is well", found)
	}
}

func TestTheManifestOfTheAPIServerWasMoved(t *testing.T) {
	beforeARelease(t)
	m := useSite(t).cp3
	m.run("mv " + apiManifest + " /etc/kubernetes/")
	m.await("! pidof kube-apiserver")
	r := beginRecovery(t)
	r.run(m, advised(t, r.diagnose(m, 0, "the manifest of kube-apiserver was moved away"), "mkdir "))
	m.await(m.kubectl("get --raw /readyz"))
	m.wantNoSuspicion()
}
