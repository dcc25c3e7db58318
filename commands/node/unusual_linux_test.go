package node_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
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
	m.want(4, "health", "find the manifest of etcd", "mv FILE", "kubeadm init phase etcd local")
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

// forgetNames stores the members that have joined as etcd 3.5.1 to 3.5.19 did. The node must be stopped.
func (m *machine) forgetNames() {
	db, err := bbolt.Open(m.root+"/var/lib/etcd/member/snap/db", 0o600, nil)
	must(m.t, err)
	defer db.Close()
	must(m.t, db.Update(func(tx *bbolt.Tx) error {
		members, changed := tx.Bucket([]byte("members")), map[string]string{}
		must(m.t, members.ForEach(func(id, member []byte) error {
			changed[string(id)] = regexp.MustCompile(`"name":"cp[23]".*`).ReplaceAllString(string(member), `"isLearner":true}`)
			return nil
		}))
		for id, member := range changed {
			must(m.t, members.Put([]byte(id), []byte(member)))
		}
		return nil
	}))
}

func TestLongMembersThatAnOldEtcdHasStoredWithoutNames(t *testing.T) {
	need.SecondTier(t)
	if !isolatedWith(t, reference.Etcd35) {
		return
	}
	all := newCluster(t, 3, false, "snapshot-count=3")
	cp1 := all[0]
	for range 4 { // until a raft snapshot has the names
		cp1.want(0, "put state first")
	}
	cp1.want(0, stop)
	for _, m := range all[1:] {
		m.powerOff()
		m.link("del")
	}
	cp1.forgetNames()
	cp1.refuses("node restore /var/lib/etcd --yes", "--lost cp2,cp3")
	cp1.want(0, "node restore /var/lib/etcd --dry-run --lost cp2,cp3")
	cp1.want(0, start+" --deadline 2m", "on cp2, cp3, start etcd, because the cluster has no quorum yet")
}

func TestLongALoadBalancerOnThePortOfAPeer(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 2, true)
	cp1, cp2 := all[0], all[1]
	cp1.want(0, save)
	cp2.want(0, stop)
	const dryRun = restore + " --api-servers-stopped --dry-run"
	listener, err := net.Listen("tcp", cp2.address+":6443")
	must(t, err)
	defer listener.Close()
	cp1.refuses(dryRun+" --command-timeout 3s", "an API server answers on cp2") // one that starts says nothing yet

	go func() { // as haproxy does without a backend
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			conn.Close()
		}
	}()
	cp1.want(0, dryRun)
}

func TestAnAPIServerOnAMachineWithoutEtcd(t *testing.T) {
	if !isolated(t) {
		return
	}
	cp1 := newCluster(t, 1, false)[0]
	other := &machine{t: t, name: "other", address: "10.0.0.2"}
	other.link("add")
	listener, err := net.Listen("tcp", other.address+":6443")
	must(t, err)
	api := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	api.Listener = listener
	api.StartTLS()
	defer api.Close()

	cp1.want(0, save) // before the other API server has come
	for _, host := range []string{cp1.address, other.address} {
		cp1.want(0, "put --yes --force /registry/masterleases/"+host+" lease")
	}
	cp1.want(0, "snapshot save /var/lib/later/")
	cp1.refuses(restore, "an API server answers on 10.0.0.2,", "etcdkit node stop")
	cp1.want(0, restore+" --dry-run --force", "restart it after the restore")

	cp1.want(0, stop)
	must(t, os.RemoveAll(cp1.root+"/var/lib/etcd"))
	const later = "node restore /var/lib/later/latest --yes"
	cp1.refuses(later, "an API server answers on 10.0.0.2,")
	api.Close()
	cp1.want(0, later, "on 10.0.0.2, start the API server")
}

func TestLongARejoinRefusesAMemberListWithLocalhost(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2, cp3 := all[0], all[1], all[2]
	cp1.await("member remove cp3 --yes", "kubeadm reset", "etcdkit node rejoin")
	cp3.want(0, "node stop --yes", "etcdkit job remove NAME", "!restor")
	cp1.want(0, "snapshot save /var/lib/backup.db")
	cp2.want(0, "node stop --yes")
	cp1.whileStopped(func() {
		must(t, os.RemoveAll(cp1.root+ownData))
		cp1.want(0, "snapshot restore /var/lib/backup.db --data-dir "+ownData+" --name default --initial-cluster default=http://localhost:2380 --initial-advertise-peer-urls http://localhost:2380")
	})
	cp1.await("get state")
	cp2.refuses("node rejoin --yes --endpoints https://10.0.0.1:2379", "localhost:2380", "--peer-urls https://10.0.0.1:2380")
	cp1.await("member update cp1 --yes --peer-urls https://10.0.0.1:2380")
	cp2.want(0, "node rejoin --yes")
}
