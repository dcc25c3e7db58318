package node_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/testing/need"
)

func TestManifestsThatWereMovedByHand(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	m.want(0, save)
	m.want(0, "put state second")
	move := func(name, folder string) {
		must(t, os.MkdirAll(m.root+folder, 0o700))
		must(t, os.Rename(m.root+manifests+name, m.root+folder+name))
		m.reboot()
	}
	move("kube-apiserver.yaml", "/etc/kubernetes/")
	move("etcd.yaml", "/etc/kubernetes/")
	m.want(4, "health", "etcdkit node start", "!mv ")
	m.want(0, restore, "takes it from /etc/kubernetes/etcd.yaml", "start the API server")
	wantVoters(t, "first", m)

	move("etcd.yaml", "/etc/kubernetes/off/")
	m.want(0, start, "takes it from /etc/kubernetes/off/etcd.yaml")
	if left := append(m.glob("/etc/kubernetes/*.yaml"), m.glob("/etc/kubernetes/off/*")...); left != nil {
		t.Errorf("these manifests have not moved back: %q", left)
	}
}

func TestAManifestInAnUnknownPlace(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	must(t, os.Rename(m.root+manifests+"etcd.yaml", m.root+"/var/lib/away"))
	m.reboot()
	// Without its manifest, nothing names the address of this member.
	m.write(manifests+"kube-apiserver.yaml", pod("kube-apiserver", "bind-address="+m.address, "etcd-servers=https://127.0.0.1:2379"))
	m.want(4, "health", "find the manifest of etcd", "mv FILE")
	code, _, out := m.run(start)
	advice := regexp.MustCompile(`mkdir .*?etcd\.yaml`).FindString(out)
	if code != 5 || advice == "" {
		t.Fatalf("exit %d, with the advice %q", code, advice)
	}
	must(t, m.command("sh", "-ec", strings.Replace(advice, "FILE", "/var/lib/away", 1)).Run())
	m.want(0, start)
	wantVoters(t, "first", m)
}

func TestLongRejoinWithAnOutdatedPeerURLAndWithDiscovery(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp3 := all[2]
	const flag, current, outdated = "initial-advertise-peer-urls=", "https://10.0.0.3:2380", "https://10.0.0.3:7001"
	manifest := strings.Replace(cp3.read(cp3.settings()), flag+current, flag+outdated, 1)

	cp3.write(cp3.settings(), manifest+"    - --discovery-srv=example.test\n")
	cp3.refuses(rejoin, "remove --discovery-srv in /etc/kubernetes/manifests/etcd.yaml")

	cp3.write(cp3.settings(), manifest)
	cp3.reboot()
	cp3.await("get state", "first")
	cp3.want(0, rejoin, "the cluster knows this member at "+current)
	wantVoters(t, "first", all...)
	if strings.Contains(cp3.read(cp3.settings()), outdated) {
		t.Error("the manifest still has the outdated peer URL")
	}
}

func TestTwoFilesWithOneBaseNameBothHaveACopy(t *testing.T) {
	if !isolated(t) {
		return
	}
	const unit, second, state = "/etc/systemd/system/etcd.service", "/etc/sysconfig/etcd", "ETCD_INITIAL_CLUSTER_STATE=new\n"
	m := newCluster(t, 1, true)[0]
	m.write(unit, m.read(unit)+"EnvironmentFile="+second+"\n")
	m.write(second, state)
	m.write(variables, m.read(variables)+state)
	before := m.read(variables)
	m.want(0, save)

	wayBack := m.result(restore + " --api-servers-stopped").WayBack
	if m.read(second) == state || m.read(variables) == before {
		t.Fatal("the restore has not changed both files")
	}
	m.want(0, stop)
	must(t, m.command("sh", "-ec", strings.Join(wayBack, "\n")).Run())
	if m.read(second) != state || m.read(variables) != before {
		t.Errorf("a file has not come back with %q", wayBack)
	}
}
