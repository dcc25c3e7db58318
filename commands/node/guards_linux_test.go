package node_test

import (
	"context"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

const lenientHealth = "health --sample 1ms --max-latency 1m"

// ending is how a command has ended.
type ending struct {
	code int
	text string
}

// runTogether starts a command on several machines at once. wait returns how each has ended.
func runTogether(line string, machines ...*machine) (wait func() []ending) {
	endings := make([]ending, len(machines))
	var wg sync.WaitGroup
	for i, m := range machines {
		wg.Go(func() { endings[i].code, _, endings[i].text = m.run(line) })
	}
	return func() []ending {
		wg.Wait()
		return endings
	}
}

// startTogether runs a command on stopped machines. No etcd starts until each command has asked its peers, and ordered the start.
func startTogether(t *testing.T, lines map[*machine]string) map[*machine]ending {
	setDelay := func(delay time.Duration) {
		for m := range lines {
			m.mu.Lock()
			m.habits.startDelay = delay
			m.dueAt = time.Time{}
			m.mu.Unlock()
		}
	}
	setDelay(time.Hour)
	waits := map[*machine]func() []ending{}
	for m, line := range lines {
		m.events()
		waits[m] = runTogether(line, m)
	}
	for m := range lines {
		etcdtest.Until(t, m.name+" orders the start", func(context.Context) bool { return m.wantsEtcd() })
	}
	setDelay(0)
	endings := map[*machine]ending{}
	for m, wait := range waits {
		endings[m] = wait()[0]
	}
	return endings
}

// directClient returns upstream's client for the member of a machine.
func (m *machine) directClient() *clientv3.Client {
	files := transport.TLSInfo{TrustedCAFile: m.root + pki + "ca.crt", CertFile: m.root + pki + "server.crt", KeyFile: m.root + pki + "server.key"}
	secure, err := files.ClientConfig()
	must(m.t, err)
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + m.address + ":2379"}, TLS: secure, Logger: zap.NewNop()})
	must(m.t, err)
	m.t.Cleanup(func() { _ = client.Close() })
	return client
}

// leaveLock leaves the maintenance lock of a process that has died.
func (m *machine) leaveLock(ttl time.Duration) {
	client := m.directClient()
	lease, err := client.Grant(m.t.Context(), int64(ttl.Seconds()))
	must(m.t, err)
	_, err = client.Put(m.t.Context(), maintain.LockKey+"/dead", "", clientv3.WithLease(lease.ID))
	must(m.t, err)
}

func TestLongOfTwoCommandsAtOnceOneStopsItsEtcdAgain(t *testing.T) {
	need.SecondTier(t)
	for name, second := range map[string]string{"restore": "node restore /var/lib/etcd --yes", "start": start + " --deadline 2m"} {
		t.Run(name, func(t *testing.T) {
			if !isolated(t) {
				return
			}
			all := newCluster(t, 2, false)
			cp1, cp2 := all[0], all[1]
			cp1.want(0, save)
			cp1.want(0, stop)
			cp2.want(0, stop)
			endings := startTogether(t, map[*machine]string{cp1: restore, cp2: second})
			if endings[cp1].code == 0 && endings[cp2].code == 0 {
				t.Fatal("both commands have left their cluster running")
			}
			for m, end := range endings {
				if end.code == 0 {
					continue
				}
				m.reboot()
				if got := m.events(); end.code != 5 || got != "+etcd -etcd" || !hasAll(end.text, []string{"stopped again", "etcdkit node rejoin"}) {
					t.Fatalf("%s: exit %d after %q", m.name, end.code, got)
				}
			}

			cp2.want(0, stop+" --abandon")
			if endings[cp1].code != 0 {
				cp1.want(0, restore, "!set the old data aside")
			}
			cp2.want(0, rejoin)
			wantVoters(t, "first", all...)
		})
	}
}

func TestLongANodeRemembersItsFormerPeers(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2, cp3 := all[0], all[1], all[2]
	cp1.want(0, save)
	cp2.want(0, stop)
	cp3.want(0, stop)
	cp1.want(0, restore, "must stay stopped on cp2, cp3")
	cp1.want(0, stop)
	cp2.want(0, start)
	cp3.want(0, start)

	for _, pattern := range []string{"/var/lib/etcd/member.old-*", "/var/lib/etcdkit-node"} { // each names the peers
		path := cp1.glob(pattern)[0]
		must(t, os.Rename(path, cp1.root+"/away"))
		cp1.refuses(start, "cp2 answers for cluster", "etcdkit node rejoin")
		must(t, os.Rename(cp1.root+"/away", path))
	}
	cp1.refuses("node restore /var/lib/etcd --yes", "etcd answers on cp2")

	cp1.want(0, start+" --force", "there will be two clusters")
	cp1.want(3, lenientHealth, "ANOTHER CLUSTER at https://10.0.0.2:2380")
	cp2.want(3, lenientHealth, "ANOTHER CLUSTER")
	cp2.want(0, "member remove cp1 --yes")
	cp1.want(3, lenientHealth, "ANOTHER CLUSTER answers at https://10.0.0.2:2380, a former peer")
	cp2.want(3, lenientHealth, "ANOTHER CLUSTER answers at https://10.0.0.1:2380, a former peer")

	cp1.refuses(rejoin, "undoes that restore", "on cp2, cp3, stop the node")
	cp1.want(0, rejoin+" --force", "undoes that restore")
	wantVoters(t, "first", all...)
	cp1.want(0, lenientHealth, "!ANOTHER")
}

func TestLongANodeRemembersAMemberThatWasRemoved(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2, cp3 := all[0], all[1], all[2] // the settings of cp1 name only itself
	cp2.want(0, stop)
	cp1.await("member remove cp2 --yes")
	cp1.want(0, stop)
	cp3.want(0, stop)
	cp2.want(0, "node restore /var/lib/etcd --yes")

	cp1.refuses(start, "cp2 answers for cluster", "etcdkit node rejoin")
	cp1.want(0, rejoin)
	cp3.want(0, rejoin)
	wantVoters(t, "first", all...)
}

func TestLongHealthLeadsOnFromARejoinThatWasGivenUp(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp3 := all[0], all[2]
	promotion := len(cp3.result(rejoin+" --dry-run").Steps) - 1
	cp3.interrupt(rejoin, promotion)
	cp3.want(0, stop+" --abandon")
	cp3.want(0, start)

	_, out, errs := cp3.run(lenientHealth)
	advised := regexp.MustCompile(`etcdkit (member promote \w+)`).FindStringSubmatch(out + errs)
	if advised == nil {
		t.Fatal("health on a learner does not advise to promote it")
	}
	cp1.await(advised[1])
	wantVoters(t, "first", all...)

	cp1.await("member remove cp3 --yes") // the imitated node has no log, in which etcd would say so
	etcdtest.Until(t, "health names the removal", func(context.Context) bool {
		_, out, errs := cp3.run(lenientHealth)
		return hasAll(out+errs, []string{"does not know this member", "etcdkit node rejoin"})
	})
	cp3.want(0, rejoin)
	wantVoters(t, "first", all...)
}

func TestLongTwoRejoinsAtOnceTakeTurns(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2, cp3 := all[0], all[1], all[2]
	rejoinBoth := func() {
		for _, end := range runTogether("node rejoin --yes --deadline 5m", cp2, cp3)() {
			if end.code != 0 {
				t.Fatalf("exit %d", end.code)
			}
		}
		wantVoters(t, "first", all...)
	}
	rejoinBoth()

	cp1.leaveLock(time.Hour)
	cp2.want(1, rejoin+" --deadline 1s", "holds the lock", "![2/", "!--abandon")
	cp2.want(0, lenientHealth, "!unfinished")
	cp1.want(0, save)
	cp2.want(0, stop)
	cp3.want(0, stop)
	cp1.want(0, restore) // the backup has the lock
	rejoinBoth()
}

func TestLongARejoinChecksTheQuorumDirectlyBeforeTheStop(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2, cp3 := all[0], all[1], all[2]
	cp2.events()
	wait := runTogether(rejoin, cp2)
	etcdtest.Until(t, "the API server is told to stop", func(context.Context) bool {
		cp2.mu.Lock()
		defer cp2.mu.Unlock()
		if cp2.has(manifests + "kube-apiserver.yaml") {
			return false
		}
		cp3.powerOff()
		return true
	})
	end := wait()[0]
	if end.code != 5 || !hasAll(end.text, []string{"no quorum without this node", "etcdkit node start", "!--abandon"}) {
		t.Fatalf("exit %d", end.code)
	}
	cp2.want(0, start)
	cp1.await("put state second")
	if got := cp2.events(); got != "-api +api" {
		t.Errorf("got %q", got)
	}
}

func TestLongARejoinGoesOnDuringTheAlarmCorrupt(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp3 := all[0], all[2]
	client := cp3.directClient()
	own, err := client.MemberList(t.Context())
	must(t, err)
	cp1.leaveLock(10 * time.Second) // the alarm keeps etcd from deleting it
	alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: own.Header.MemberId, Alarm: pb.AlarmType_CORRUPT}
	_, err = pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(t.Context(), alarm)
	must(t, err)
	cp3.want(0, rejoin, "only this machine is locked")
	cp1.want(0, "alarm disarm --yes --force")
	wantVoters(t, "first", all...)
}

func TestLongAnOldJobIsNotTodaysCommand(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp3 := all[0], all[2]
	startByHand := func(m *machine, program string) {
		must(t, os.Rename(m.root+"/etc/kubernetes/stopped-manifests/"+program+".yaml", m.root+manifests+program+".yaml"))
		m.reboot()
	}
	wantOldData := func(n int) {
		t.Helper()
		if kept := cp3.glob("/var/lib/etcd/member.old-*"); len(kept) != n || cp3.has(jobFile) {
			t.Fatalf("want the old data %d times, and no job: %v", n, kept)
		}
	}
	last := len(cp3.result(rejoin + " --dry-run").Steps)

	cp3.interrupt(rejoin, last)
	cp3.write(jobFile, strings.Replace(cp3.read(jobFile), `"version": 1,`, "", 1)) // as the first release wrote it
	cp3.await(lenientHealth, "DEGRADED", "is unfinished, and the API server of this node is held stopped", "etcdkit node rejoin")
	cp3.want(0, rejoin, "finishing the rejoin")
	wantOldData(1)

	cp3.interrupt(rejoin, last)
	startByHand(cp3, "kube-apiserver")
	cp3.await(lenientHealth, "3 of 3", "!unfinished")
	cp3.want(0, rejoin, "does not go on")
	wantOldData(3)

	cp3.interrupt(stop, 2)
	cp3.await(lenientHealth, "the API server of this node is held stopped", "etcdkit node start")
	cp3.want(0, start)
	cp3.await(lenientHealth, "!held")
	wantVoters(t, "first", cp1, all[1], cp3)
}

func TestLongARestoreIsRepeatedIfTheNodeHasRunSince(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, true)[0]
	const own = "node restore /var/lib/etcd --yes --api-servers-stopped"
	m.interrupt(own, 3) // the restored data waits beside the old one
	must(t, os.RemoveAll(m.root+etcdUnit+".d"))
	m.reboot()
	m.await("put state second")
	m.want(0, own, "the node was started again")
	wantVoters(t, "second", m)
}

func TestLongARestoreThatHasWorkedIsNotRepeatedByMistake(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	const cost = "a second restore loses all writes since then"
	all := newCluster(t, 2, false)
	cp1, cp2 := all[0], all[1]
	cp1.want(0, save)
	cp2.want(0, stop)
	cp1.write(unready, "")
	cp1.interrupt(restore, len(cp1.result(restore+" --dry-run").Steps))
	must(t, os.Rename(cp1.root+"/etc/kubernetes/stopped-manifests/kube-apiserver.yaml", cp1.root+apiManifest))
	cp1.await(lenientHealth, "finish the restore: etcdkit node start")
	cp1.want(0, start+" --dry-run")

	must(t, os.Remove(cp1.root+unready))
	cp1.await(lenientHealth, "!unfinished")
	cp1.want(0, "put state second")
	cp1.refuses(restore, cost, "etcdkit node start", "!--force")
	cp1.want(0, start, "on cp2, join this cluster")
	wantVoters(t, "second", cp1)

	cp1.want(0, restore+" --dry-run", cost)
	cp2.want(0, rejoin)
	cp1.refuses(restore, cost, "on cp2, stop the node")
	cp1.want(0, save)
	cp2.want(0, stop)
	cp1.want(0, restore+" --dry-run", "!"+cost)
}

func TestLongAJobDoesNotGoOnWithAFileThatWasSavedAnew(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, true)[0]
	const fromFile = "node restore /var/lib/before.db --yes --api-servers-stopped"
	m.want(0, "snapshot save /var/lib/before.db")
	m.want(0, "put state second")
	m.want(0, "snapshot save /var/lib/later.db")
	m.interrupt(fromFile, 3) // the restored data waits beside the old one
	for _, path := range m.glob("/var/lib/later.db*") {
		must(t, os.Rename(path, strings.Replace(path, "later.db", "before.db", 1)))
	}
	m.refuses(fromFile, "has changed since it was selected", "etcdkit node stop --abandon")
	m.want(0, stop+" --abandon")
	m.want(0, fromFile)
	wantVoters(t, "second", m)
}

func TestLongAdviceAfterEndpointsHasTheCertificatesOfTheNode(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	cp2 := newCluster(t, 2, false)[1]
	code, _, text := cp2.run(rejoin + " --endpoints https://10.0.0.1:2379")
	advised := regexp.MustCompile(`etcdkit (.*member remove \w+)`).FindStringSubmatch(text)
	if code != 5 || advised == nil {
		t.Fatalf("exit %d without the advice to remove the member", code)
	}
	cp2.want(0, advised[1]+" --yes")
}
