//go:build nodes

package nodes_test

import (
	"os"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
)

// Without its Node, kubeadm reset cannot find out that it has a member to remove.
func TestANodeWasReset(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	o := s.operator(s.mark())
	s.cp1.run("kubectl delete node cp3")
	s.cp3.run("kubeadm reset --force")
	s.cp1.run("etcdkit member list", "cp3")
	s.cp3.wantExit(4, "etcdkit health", "run health on another one")
	s.cp3.wantExit(2, "etcdkit node rejoin --yes", "run health on another one")

	o.facts[distro.WasReset("cp3")], o.facts[distro.NodeIsNew] = true, true
	o.values["NEW_NODE"] = "cp3"
	o.chores[distro.ProvideMachine] = func(*machine) { o.newNode = s.cp3 }
	o.chores[distro.PasteCommand] = o.joinWithKubeadm
	o.follow()
	s.cp3.run("rm " + schedulerManifest)
}

func TestTheRestoreOfTheTutorialsOnOneOfThreeNodes(t *testing.T) {
	beforeARelease(t)
	t.Cleanup(func() { must(t, os.RemoveAll(inRig("passed"))) }) // cp2 keeps its other data directory
	s := useSite(t)
	s.cp2.run("rm -f snap.db; etcdkit snapshot save snap.db")
	o := s.operator(s.mark())
	s.cp2.restoreAsTutorialsDo("snap.db")
	s.cp2.wantExit(badVerdict, "etcdkit health", "ANOTHER CLUSTER")

	o.machines = []*machine{s.cp2, s.cp1, s.cp3} // the operator is still on that node
	o.facts[distro.HasRightData("the cluster of cp1, cp3")] = true
	o.follow()
}
