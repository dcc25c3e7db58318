package node_test

import (
	"os"
	"testing"
)

func TestAMemberThatWasBehindForcesANewCluster(t *testing.T) {
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2, cp3 := all[0], all[1], all[2]
	cp3.want(0, stop)
	cp1.await("put state second")
	cp2.await("get state", "second")
	cp1.want(0, stop)
	cp2.want(0, stop)
	cp3.whileStopped(func() {
		cp3.write(cp3.settings(), cp3.anyManifest())
		cp3.setFlag("force-new-cluster", "true")
	})
	cp3.await("put state forced") // at the same revision

	cp2.want(4, quickHealth, "LACKS WRITES", "if the cluster of cp3 has the right data: - on cp1, keep etcd stopped",
		"on this node, set the old data aside, and join cp3; the writes that are only on cp2 are lost", "if the cluster of cp2 has the right data: - on cp3, stop etcd")
	cp2.want(0, rejoin+" --dry-run", "the cluster lacks the last write of this node")

	cp3.powerOff()
	must(t, os.Remove(cp3.root+cp3.settings()))
	cp1.want(0, start)
	cp2.want(0, start)
	cp1.await("get state", "second")
	cp3.want(3, quickHealth, "a cluster of its own", "etcdkit node rejoin")
	cp3.reboot()
	cp3.want(0, rejoin, "lacks the last write")
	wantVoters(t, "second", all...)
	cp3.want(0, rejoin+" --dry-run", "!lacks the last write")
}

func TestACopyOfAnotherMemberDoesNotStart(t *testing.T) {
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp2, cp3 := all[1], all[2]
	cp2.want(0, stop)
	cp3.want(0, stop)
	must(t, os.RemoveAll(cp3.root+ownData))
	must(t, os.CopyFS(cp3.root+ownData, os.DirFS(cp2.root+ownData)))
	cp2.want(0, start)

	cp3.refuses(start, "the data of the member at 10.0.0.2")
	cp3.want(3, quickHealth, "is a copy of the data of cp2", "etcdkit node rejoin", "!node start")
	cp3.want(0, rejoin)
	wantVoters(t, "first", all...)
}

func TestAStartRestartsTheControllersAfterAPlainRestore(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	m.completeKubeadm()
	ends := m.superviseController("kube-controller-manager", "/etc/own.conf")
	m.write(manifests+"kube-controller-manager.yaml", pod("kube-controller-manager", "kubeconfig=/etc/own.conf"))
	m.want(0, "snapshot save /var/lib/s.db")
	m.want(0, restart, "!controller")

	m.want(0, stop)
	must(t, os.RemoveAll(m.root+ownData))
	m.want(0, "snapshot restore /var/lib/s.db --data-dir "+ownData+" --name cp1 --initial-cluster cp1="+m.peerURL()+" --initial-advertise-peer-urls "+m.peerURL())
	m.want(0, start, "restart the controller manager")
	m.want(0, restart, "!controller")
	if len(ends) != 1 {
		t.Errorf("the controller has ended %d times, want once", len(ends))
	}
}
