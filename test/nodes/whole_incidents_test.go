//go:build nodes

package nodes_test

import (
	"os"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestAMachineIsGone(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	o := s.operator(s.mark())
	rig(t, "wipe", "cp3")

	o.facts[distro.MachineIsGone], o.facts[distro.NodeIsNew] = true, true
	o.values["NEW_NODE"] = "cp3"
	o.chores[distro.ProvideMachine] = func(*machine) {
		rig(t, "boot", "cp3")
		o.newNode = s.cp3
	}
	o.chores[distro.PasteCommand] = o.joinWithKubeadm
	o.follow()
	s.cp3.run("rm " + schedulerManifest)
}

// joinWithKubeadm runs the command that the last step has printed.
func (o *operator) joinWithKubeadm(m *machine) {
	must(o.t, os.RemoveAll(m.path("/root/patches")))
	must(o.t, os.CopyFS(m.path("/root/patches"), os.DirFS("testdata/kubeadm/patches")))
	o.run(m, strings.TrimSpace(advised(o.t, o.printed, "kubeadm join"))+" --patches patches >/dev/null")
	m.run("rm /etc/kubernetes/manifests/kube-controller-manager.yaml") // see init.yaml
}

func TestAllDataIsGone(t *testing.T) {
	beforeARelease(t)
	// The first node of kubeadm starts an empty cluster, unless a restore or a rejoin has told it not to.
	t.Run("the first node starts empty", func(t *testing.T) {
		must(t, os.RemoveAll(inRig("passed"))) // so that the site is reset to its first settings and its first cluster ID
		loseAllData(t, "new", "ready to serve client requests")
	})
	t.Run("no node starts", func(t *testing.T) { loseAllData(t, "existing", "cannot fetch cluster info") })
}

// loseAllData boots the first node with this --initial-cluster-state, and calls the operator when it has logged the message.
func loseAllData(t *testing.T, state, message string) {
	s := useSite(t)
	s.addSchedulers()
	backedUp := s.mark()
	s.cp1.job("backup")
	o := s.operator(s.mark())
	rig(t, "off", "cp1", "cp2", "cp3")
	for _, n := range s.nodes {
		must(t, os.RemoveAll(n.path("/var/lib/etcd/member")))
	}
	must(t, os.RemoveAll(s.cp1.path("/var/log/pods")))
	settings, err := os.ReadFile(s.cp1.path(manifest))
	must(t, err)
	if !strings.Contains(string(settings), "--initial-cluster-state") {
		s.cp1.write(manifest, strings.Replace(string(settings), "    - etcd\n", "    - etcd\n    - --initial-cluster-state="+state+"\n", 1))
	}
	rig(t, "boot", "cp1", "cp2", "cp3")
	s.cp1.await("grep -q '" + message + "' /var/log/pods/*_etcd-*/etcd/*.log")

	o.backedUp = backedUp
	o.facts[distro.AllDataIsLost], o.facts[distro.ClusterHadData] = true, true
	o.chores[distro.FetchKey] = func(m *machine) { m.run("scp -p vault:/etc/etcdkit/backup.key /etc/etcdkit/") }
	o.follow()
	s.cp1.run("rm /etc/etcdkit/backup.key")
}

func TestAConnectionDropsInARestore(t *testing.T) {
	beforeARelease(t)
	const stopped = "[ ! -e " + manifest + " ]"
	for name, isLate := range map[string]bool{"while etcd stops": false, "in the last step": true} {
		t.Run(name, func(t *testing.T) {
			s := useSite(t)
			s.addSchedulers()
			o := s.operator(s.mark())
			s.cp1.run("rm -f dropped.db; etcdkit snapshot save dropped.db")
			atOnce(t, "etcdkit node stop --yes", s.cp2, s.cp3)
			moment := stopped
			if isLate {
				moment = "if " + stopped + "; then began=yes; fi; [ -n \"$began\" -a -e " + apiManifest + " ]"
			}
			(&recovery{t: t}).interrupt(s.cp1, "etcdkit node restore /root/dropped.db", "HUP", moment)
			if isLate { // the node comes up anyway, and a second restore would lose this write
				s.cp1.await(s.cp1.kubectl("get --raw /readyz"))
				o.mark = s.mark()
			}

			o.follow()
		})
	}
}

func TestAnAPIServerCrashesAtEachStart(t *testing.T) {
	beforeARelease(t)
	m := useSite(t).cp3
	const stoppedManifest, message = distro.StoppedManifests + "/kube-apiserver.yaml", "unknown flag: --misspelled"
	m.run(`etcdkit node stop --yes; sed -i 's/^    - kube-apiserver$/&\n    - --misspelled/' ` + stoppedManifest)
	m.wantExit(1, "etcdkit node start --yes", message)
	out := m.await("out=$(etcdkit health --sample 0); echo \"$out\"; grep -q '" + message + "' <<<$out")
	if strings.Contains(out, "failing probe") {
		t.Errorf("health suspects the restart by the node commands:\n%s", out)
	}
	m.await("out=$(etcdkit health --sample 0); grep '^warning.*exits at each start' <<<$out")
	m.run(advised(t, out, "tail "), message)
	m.run("sed -i /misspelled/d " + apiManifest)
	m.run(advised(t, out, "systemctl "))
	m.await(m.kubectl("get --raw /readyz"))
	m.wantNoSuspicion()
}
