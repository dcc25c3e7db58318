package node_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
)

const movedData = "/var/lib/ssd"

// moveDataByHand gives etcd another directory, by an edit of its manifest alone.
func (m *machine) moveDataByHand() {
	m.want(0, stop+" --force")
	must(m.t, os.Rename(m.root+ownData, m.root+movedData))
	const stopped = "/etc/kubernetes/stopped-manifests/etcd.yaml"
	m.write(stopped, strings.Replace(m.read(stopped), ownData, movedData, 1))
	m.want(0, start)
}

// upgradeWithKubeadm writes the manifest anew, and keeps the old one.
func (m *machine) upgradeWithKubeadm(moreFlags string) {
	m.want(0, stop+" --force")
	const stopped = "/etc/kubernetes/stopped-manifests/"
	old := m.read(stopped + "etcd.yaml")
	m.write("/etc/kubernetes/tmp/kubeadm-backup-manifests-2026-01-02-03-04-05/etcd.yaml", old)
	must(m.t, os.MkdirAll(m.root+ownData, 0o700))
	m.write(stopped+"etcd.yaml", strings.Replace(old, movedData, ownData, 1)+moreFlags)
	for _, name := range []string{"etcd.yaml", "kube-apiserver.yaml"} {
		must(m.t, os.Rename(m.root+stopped+name, m.root+manifests+name))
	}
}

// followWayBack runs the usual way of the first problem, which all others must share.
func (m *machine) followWayBack() {
	_, out, _ := m.run(quickHealth + " -o json")
	var report struct{ Problems []struct{ Steps hint.Steps } }
	must(m.t, json.Unmarshal([]byte(out), &report))
	if strings.Contains(out, "node rejoin") || strings.Contains(out, "node restore") {
		m.t.Fatal("health advises giving up the data")
	}
	for _, step := range report.Problems[0].Steps[:3] {
		if arguments, ok := strings.CutPrefix(step.Command, "etcdkit "); ok {
			m.want(0, arguments+" --yes")
		} else {
			must(m.t, m.command("sh", "-c", step.Command).Run())
		}
	}
}

func TestHealthLeadsBackToTheDataThatAnUpgradeHasLeft(t *testing.T) {
	if !isolated(t) {
		return
	}
	const found = "the data is in " + movedData
	all := newCluster(t, 3, false)
	for i, flags := range []string{"", "    - --initial-cluster-state=existing\n"} { // the first starts empty, and the second crashes
		m := all[i]
		m.moveDataByHand()
		m.upgradeWithKubeadm(flags)
		if i == 0 {
			m.await("get state")
		}
		m.want(3, quickHealth, found)
		m.followWayBack()
		wantVoters(t, "first", all...)
		m.want(0, quickHealth, "!"+found)
	}
}

func TestHealthNotesWhatAnUpgradeWouldDrop(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := withBackups(t)
	store := func(settings string) {
		text, err := json.Marshal("kind: ClusterConfiguration\n" + settings)
		must(t, err)
		m.want(0, `put --yes /registry/configmaps/kube-system/kubeadm-config {"apiVersion":"v1","kind":"ConfigMap","data":{"ClusterConfiguration":`+
			strings.ReplaceAll(string(text), " ", `\u0020`)+"}}")
	}
	const note, found = "kubeadm upgrade would start etcd in /var/lib/etcd", "the data is in " + movedData
	store("")
	m.want(0, quickHealth, "HEALTHY", "!kubeadm")
	m.moveDataByHand()
	m.want(0, quickHealth+" --strict", "HEALTHY", note)

	m.upgradeWithKubeadm("")
	m.await("get state")
	m.want(3, quickHealth, found)
	m.followWayBack()
	m.want(0, "get state", "first")
	store("etcd: {local: {dataDir: " + movedData + "}}")
	m.want(0, quickHealth, "HEALTHY", "!kubeadm")

	m.upgradeWithKubeadm("")
	m.await("get state")
	m.want(0, "node restore @main --yes --force") // the former directory is then outdated
	m.want(0, quickHealth, "!"+found)
}
