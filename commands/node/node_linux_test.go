package node_test

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/test/support/guide"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

const docs = "../../docs/"

const (
	save    = "snapshot save /var/lib/backups/"
	restore = "node restore /var/lib/backups/latest --yes"
	rejoin  = "node rejoin --yes --deadline 2m"
	stop    = "node stop --yes"
	start   = "node start --yes"
)

// wantVoters checks that the machines are all the members of one cluster, which has this state.
func wantVoters(t *testing.T, state string, all ...*machine) {
	t.Helper()
	for _, m := range all {
		var list struct{ Members []struct{ IsLearner bool } }
		must(t, json.Unmarshal([]byte(m.want(0, "member list -o json")), &list))
		for _, member := range list.Members {
			if member.IsLearner || len(list.Members) != len(all) {
				t.Fatalf("%s has the members %v, want %d voters", m.name, list.Members, len(all))
			}
		}
		m.want(0, "get state", state)
	}
}

func TestTourOfNodeRestoreAndNodeRejoin(t *testing.T) { restoreThreeNodes(t, reference.Etcd37) }

func TestLongRestoreOfThreeNodesWithEtcd35(t *testing.T) {
	need.SecondTier(t)
	restoreThreeNodes(t, reference.Etcd35)
}

func restoreThreeNodes(t *testing.T, server reference.Program) {
	if !isolatedWith(t, server) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2, cp3 := all[0], all[1], all[2]
	cp1.want(0, save)
	cp1.want(0, "put state second")

	const plan = "snapshot restore /var/lib/backups/latest --dry-run"
	planned := cp1.want(0, plan, "etcdkit node restore /var/lib/backups/", "!backups/latest", "etcdkit node rejoin", "!--listen-peer-urls", "!NAME.etcd")
	cp1.refuses(regexp.MustCompile(`node restore .*`).FindString(planned)+" --dry-run", "it can be restored")
	cp1.want(0, plan+" --data-dir /var/lib/etcd --compact", "--name cp2", "etcdkit node start", "!--listen-peer-urls")

	cp1.write("/var/lib/bad.db", strings.Repeat("x", 8192))
	cp1.want(1, "node restore /var/lib/bad.db --dry-run", "!node stop")
	cp1.refuses(restore+" --dry-run", "it can be restored", "on cp2, cp3, stop the node")
	cp1.refuses(restore+" --force --lost cp2,cp3", "etcd answers on cp2")
	cp1.want(2, restore+" --lost cp9", "cp2, cp3")
	cp2.want(2, stop+" --endpoints https://10.0.0.3:2379", "on which it runs")
	cp2.refuses("node stop", "requires --yes", "stop the API server")
	cp2.want(0, stop, "!quorum")
	cp2.reboot()
	if got := cp2.events(); got != "-api -etcd" {
		t.Fatalf("a stop and a reboot: %s", got)
	}
	guide.Read(t, docs+"restore.md").Shows("Done: stop", cp3.want(0, stop, "no quorum"))

	cp3.write(manifests+"kube-apiserver.yaml", pod("kube-apiserver", "bind-address="+cp3.address))
	cp3.reboot()
	cp1.refuses(restore, "an API server answers on cp3")
	cp3.want(0, stop)

	done := cp1.want(0, restore, "on cp2, cp3, join this cluster: etcdkit node rejoin", "member.old-")
	guide.Read(t, docs+"restore.md").Shows("Done: restore", done)
	cp1.refuses(rejoin, "this node is done", "yet to join: cp2, cp3", "!node restore")
	cp1.want(0, "get --prefix etcdkit/continues/", "clusterID")
	cp2.refuses(start+" --force", "cp1 answers for cluster", "etcdkit node rejoin")
	cp2.refuses(rejoin+" --expect-cluster-id 0000000000000001", "the peers answer for cluster")

	cp2.interrupt(rejoin, 6)
	cp3.want(1, rejoin+" --deadline 1s", "is still a learner", "![2/")
	cp2.want(0, rejoin, "on cp3, join the cluster too")
	cp3.want(0, rejoin, "!join the cluster too")
	wantVoters(t, "first", all...)
}

// A member without quorum stays silent, so the refusal waits for a real timeout.
func TestLongARejoinWithoutQuorumIsRefused(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for _, server := range []reference.Program{reference.Etcd35, reference.Etcd37} {
		t.Run(server.Version(), func(t *testing.T) {
			if !isolatedWith(t, server) {
				return
			}
			all := newCluster(t, 3, false)
			all[1].want(0, stop)
			all[2].want(0, stop)
			all[1].refuses(rejoin, "no quorum")
		})
	}
}

func TestLostQuorum(t *testing.T) { loseQuorum(t, false) }

func TestLongHealthLeadsOutOfALostQuorum(t *testing.T) {
	need.SecondTier(t)
	loseQuorum(t, true)
}

// loseQuorum restores the last node, and lets the others return. With waits, it also runs health on the members
// without quorum, which takes a real timeout.
func loseQuorum(t *testing.T, waits bool) {
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2, cp3 := all[0], all[1], all[2]
	for _, m := range all[1:] {
		m.powerOff()
		m.link("del")
	}
	const own = "node restore /var/lib/etcd --yes"
	if waits {
		cp1.want(3, "health --sample 1ms", "start or reconnect cp2, cp3", "etcdkit node restore /var/lib/etcd --lost cp2,cp3")
	}
	cp1.refuses(own, "--lost cp2,cp3")
	cp1.refuses(own+" --lost cp2 --dry-run", "--lost cp3", "db rank", "only after the stop")
	cp1.want(0, own+" --lost cp2,cp3", "if cp2 or cp3 comes back, start only one", "Add a node")
	wantVoters(t, "first", cp1)

	for _, m := range all[1:] {
		m.link("add")
		m.reboot()
	}
	cp2.await("put state second")
	cp2.refuses(rejoin+" --force", "two clusters", "etcdkit node stop")
	for _, m := range []*machine{cp1, cp2} {
		m.want(3, lenientHealth, "next: on cp2, cp3, stop etcd; the writes that are only on cp2, cp3 are lost: etcdkit node stop",
			"on cp2, cp3, set the old data aside, and join cp1: etcdkit node rejoin", "!--force")
	}
	cp3.want(0, stop)
	if waits {
		cp2.want(3, lenientHealth, "a restore has replaced this cluster", "!node restore")
	}
	cp2.want(0, rejoin)
	wantVoters(t, "first", cp1, cp2)
	cp2.refuses(rejoin, "no quorum without this node", "member remove")
}

func TestADamagedFirstNodeRejoins(t *testing.T) {
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false, "snapshot-count=3")
	cp1, cp2 := all[0], all[1]
	cp1.want(0, stop)
	const db = "/var/lib/etcd/member/snap/db"
	cp1.write(db, strings.Repeat("\x00", 8192)+cp1.read(db)[8192:])
	plan := cp1.want(0, rejoin+" --dry-run", "!not compared")
	guide.Read(t, docs+"outage.md").Shows("Plan: rejoin", plan)
	cp1.write(db, "destroyed")
	for _, part := range []string{"snap", "wal"} { // each names the peers
		path := cp1.root + "/var/lib/etcd/member/" + part
		must(t, os.Rename(path, path+".away"))
		cp1.want(0, rejoin+" --dry-run", "not compared")
		must(t, os.Rename(path+".away", path))
	}
	const bare = "!--listen-peer-urls"
	cp2.await("health --sample 1ms --max-latency 1m", "on cp1, find out why etcd has stopped: etcdkit health", "!member replace")
	cp1.want(3, lenientHealth, "etcdkit node rejoin", "!member replace")
	cp2.refuses(rejoin, "this node is cp2", "!member remove")
	cp1.want(3, "db rank /var/lib/etcd", "etcdkit node rejoin", "!member replace")
	cp2.want(1, "member replace cp1 --name cp1 --peer-urls https://10.0.0.1:2380 --deadline 1ms", "etcdkit node rejoin --endpoints", bare, "!empty data")
	cp1.want(0, rejoin)
	wantVoters(t, "first", all...)

	cp1.want(0, stop)
	must(t, os.RemoveAll(cp1.root+"/var/lib/etcd"))
	cp1.refuses(start, "new, empty cluster")
	cp2.await("user add root:secret")
	cp2.want(0, "auth enable --force")
	cp1.refuses(rejoin, "may not change members")
	cp1.want(0, rejoin+" --user root:secret", "not compared")
	cp1.want(0, "get state --user root:secret", "first")
}

func TestNobodyJoinsAClusterThatStartedEmpty(t *testing.T) {
	if !isolated(t) {
		return
	}
	all := newCluster(t, 2, false)
	cp1, cp2 := all[0], all[1]
	cp2.want(0, stop)
	cp1.powerOff()
	must(t, os.RemoveAll(cp1.root+"/var/lib/etcd"))
	cp1.reboot()
	cp1.await("put --yes " + strings.Replace(namespace, "8f0a", "1234", 1))
	cp1.want(0, "put --yes "+configMap)
	cp2.refuses(rejoin, "lacks the oldest keys", "etcdkit node restore /var/lib/etcd")

	cp1.want(0, stop)
	cp2.want(0, "snapshot rescue /var/lib/etcd --to /var/lib/rescued.db --accept earlier", "etcdkit node restore /var/lib/rescued.db", "!snapshot restore")
	cp2.want(0, "db rank /var/lib/etcd", "etcdkit node restore /var/lib/etcd", "!NEW")
	cp2.want(0, "node restore /var/lib/etcd --yes")
	cp1.refuses(rejoin, "name one of its members")
	cp1.refuses(rejoin+" --endpoints https://10.0.0.2:2379", "lacks the oldest keys")
	cp1.want(0, rejoin+" --endpoints https://10.0.0.2:2379 --force")
	wantVoters(t, "first", all...)
}

func TestTheKeysOfANewControlPlaneAreNotTheRightData(t *testing.T) {
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2 := all[0], all[1]
	cp1.powerOff()
	must(t, os.RemoveAll(cp1.root+"/var/lib/etcd"))
	const manifest = "/etc/kubernetes/manifests/etcd.yaml"
	cp1.write(manifest, regexp.MustCompile(`(--initial-cluster=[^,]*).*`).ReplaceAllString(cp1.read(manifest), "$1"))
	cp1.reboot()
	cp1.await("put --yes " + strings.Replace(namespace, "8f0a", "1234", 1))
	const oneWay, join = "cp1 started empty, and any writes since then stay in member.old", " --endpoints https://10.0.0.2:2379 --force"
	cp2.want(3, lenientHealth, oneWay, "etcdkit node rejoin"+join, "!right data")

	cp1.want(0, stop)
	cp1.refuses(rejoin+" --endpoints https://10.0.0.2:2379", "has started empty", "add --force", "!node restore")
	cp1.want(0, rejoin+join)
	wantVoters(t, "first", all...)
}

func TestTourOfNodeStopAndNodeStart(t *testing.T) {
	if !isolated(t) {
		return
	}
	all := newCluster(t, 2, false)
	cp1, cp2 := all[0], all[1]
	cp1.interrupt(stop, 2)
	cp1.want(0, stop)
	cp2.want(0, stop)
	cp2.want(0, stop)

	const stopped = "/etc/kubernetes/stopped-manifests/etcd.yaml"
	manifest := cp1.read(stopped)
	cp1.write(stopped, manifest+"    - --force-new-cluster\n")
	cp1.refuses(start, "force-new-cluster")
	cp1.write(stopped, manifest)

	run, err := dirfd.Open(cp1.root + "/run")
	must(t, err)
	defer run.Close()
	lock, err := scratch.Open(run, "etcdkit-node.lock")
	must(t, err)
	cp1.refuses(start, "another node command")
	must(t, lock.Close())

	guide.Read(t, docs+"restore.md").Shows("Done: start", cp1.want(0, start, "on cp2, start etcd, because the cluster has no quorum yet"))
	cp2.interrupt(start, 2)
	cp2.want(0, start, "!no quorum")
	wantVoters(t, "first", all...)
}

func TestASecondTryAndTheWayBack(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, true)[0]
	settings := m.read(variables)
	m.want(0, save)
	m.want(0, "put state second")
	m.refuses(restore, "--api-servers-stopped")
	const restore = restore + " --api-servers-stopped"

	m.interrupt(restore, 5)
	m.refuses(start+" --force", "is unfinished", "etcdkit node restore /var/lib/backups/latest")
	m.refuses(rejoin, "is unfinished")
	goBack := func(r result) {
		m.want(0, stop)
		must(t, m.command("sh", "-ec", strings.Join(r.WayBack, "\n")).Run())
		m.want(0, start)
		wantVoters(t, "second", m)
		if m.read(variables) != settings || m.glob("/var/lib/etcd/*.new-*") != nil {
			t.Fatal("the settings have changed, or restored data is left")
		}
	}
	goBack(m.result(stop + " --abandon"))

	first := m.result(restore)
	if got := *owner.Of(m.root + "/var/lib/etcd/member/snap/db"); got != (owner.IDs{UID: 123, GID: 124}) {
		t.Errorf("the database belongs to %v, not to the user of the unit", got)
	}
	goBack(first)
	second := m.result(restore + " --bump-revision 5")
	if first.ClusterID == second.ClusterID || first.Revision < 1e9 || second.Revision < first.Revision+1e9 {
		t.Errorf("want a new cluster and a higher revision each time: %+v, then %+v", first, second)
	}
}

func TestThePrintedWayBackRaisesTheRevisionAndKeepsTheBackupsGoing(t *testing.T) {
	for name, flags := range map[string][]string{"plain": nil, "wal": {"wal-dir=/var/lib/wal"}} {
		t.Run(name, func(t *testing.T) {
			if !isolated(t) {
				return
			}
			const confirmed = " --api-servers-stopped"
			m := newCluster(t, 1, true, flags...)[0]
			m.want(0, save)
			m.want(0, "put state second")
			printed := regexp.MustCompile(`node restore .*`).FindString(m.want(0, restore+confirmed, "!mv -T"))
			m.want(0, save)
			if back := m.result(printed + " --yes" + confirmed); back.Revision < 2e9 {
				t.Errorf("revision %d is not above that of the restored cluster", back.Revision)
			}
			wantVoters(t, "second", m)
			m.want(0, save)
			m.want(0, "snapshot age /var/lib/backups/ --max 1h")
		})
	}
}

func TestAnAPIServerThatIsNotReady(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false, "quota-backend-bytes=100000")[0]
	m.want(0, save)
	m.write(unready, "")
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGHUP} {
		code, _, out := m.run(restore, dieAt+"=start the API server", fmt.Sprintf("%s=%d", dieOf, signal))
		if code != 128+int(signal) || !strings.Contains(out, "run the same command again") {
			t.Fatalf("exit %d after %v, or no next step", code, signal)
		}
	}
	m.want(1, restore+" --deadline 1s", "the API server is not ready", "the API server runs", "!systemctl status kubelet", "!set the old data aside")
	m.want(1, "put big "+strings.Repeat("x", 100000), "space")
	m.want(0, restore, "while the alarm NOSPACE blocks writes")
}

// Each command is killed before each step, and once more between each step and its record.
func TestLongTheSameCommandFinishesAfterARebootAtEachStep(t *testing.T) {
	need.SecondTier(t)
	for name, systemd := range map[string]bool{"pods": false, "systemd": true} {
		t.Run(name, func(t *testing.T) {
			if !isolated(t) {
				return
			}
			var flags []string
			if systemd {
				flags = []string{"wal-dir=/var/lib/wal"}
			}
			all := newCluster(t, 3, systemd, flags...)
			cp1, cp2, cp3 := all[0], all[1], all[2]
			cp3.stumbleThrough(rejoin, func() {})
			wantVoters(t, "first", all...)

			cp1.want(0, save)
			cp1.want(0, "put state second")
			cp1.want(0, "snapshot save /var/lib/later/")
			cp2.want(0, stop)
			cp3.want(0, stop)
			cp1.stumbleThrough(restore+" --api-servers-stopped", func() { cp1.want(0, "snapshot copy /var/lib/later/ /var/lib/backups/") })
			cp2.stumbleThrough(rejoin, func() {})
			wantVoters(t, "first", cp1, cp2)
		})
	}
}

// stumbleThrough finishes a command with the most interruptions. meanwhile runs after the first one.
func (m *machine) stumbleThrough(line string, meanwhile func()) {
	for i := range m.result(line + " --dry-run").Steps {
		m.interrupt(line, i+1)
		if i == 0 {
			meanwhile()
		}
		m.forgetLastStep()
		m.reboot()
		m.interrupt(line, i+1)
	}
	m.want(0, stop, "finish the")
	m.want(0, line)
	if kept := m.glob("/var/lib/etcd/member.*"); len(kept) != 1 || m.read(jobFile) != "" {
		m.t.Fatalf("want the old data once, and no unfinished job: %v", kept)
	}
	if !strings.Contains(m.read(m.settings()), "=existing") {
		m.t.Fatal("the settings would start a new cluster from an empty directory")
	}
}
