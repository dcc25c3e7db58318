package node_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"

	clientv3 "go.etcd.io/etcd/client/v3"
)

var incidents = flag.String("incidents", "", `seeds of TestLongRandomIncidents, such as 0-29 or 4,7, or "kept"`)

var incidentTime = flag.Duration("incident-time", 15*time.Minute, "time after which an incident fails with its trace")

// keptIncidents are the seeds that make test-seeds runs. The first five are a split, a forced cluster, a reset, a restore
// without flags on a single node, and a member that never starts. The others have found faults.
const keptIncidents = "2,5,9,20,29,12,18,24,25,33,36,38,49,62,68,71,87,92,110,163,167,199,205,303,376,482,549,612,629," +
	"737,739,757,763,786,825,941,956,1073,1098,1120,1206,1207,1356,1422,1504,203,478,593,661,688,892,1044"

// TestLongEachAccident does one thing to a cluster, without etcdkit. A follower who does not know what has happened
// then does only what etcdkit prints, and must end with one cluster that takes writes.
func TestLongEachAccident(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	for _, a := range namedAccidents {
		t.Run(a.name, func(t *testing.T) {
			if !isolatedForIncident(t) {
				return
			}
			in := newIncident(t, 0, a.machines)
			in.mustEnd, in.start = true, in.all[len(in.all)-1]
			a.happen(in, in.all[len(in.all)/2])
			in.look()
			in.awaitLostLeaders()
			in.wantReports(filepath.Join("testdata", "accidents", a.name+".txt"), "", in.nodes()...)
			in.wantReportOnWorkstation(a.name)
			in.follow()
		})
	}
}

// namedAccidents leave nothing to chance that the test can decide.
var namedAccidents = []struct {
	name     string
	machines int
	happen   func(in *incident, m *machine)
}{
	{"data-emptied", 3, (*incident).emptyData},
	{"first-node-emptied", 3, func(in *incident, _ *machine) { in.emptyFirstNode() }},
	{"data-copied", 3, (*incident).startWithOlderCopy},
	{"node-reset", 3, (*incident).resetNode},
	{"node-removed-and-reset", 3, func(in *incident, m *machine) { in.removeMember(m); in.resetNode(m) }},
	{"machine-off", 3, func(in *incident, m *machine) { in.turnOffMachine(m, false) }},
	{"machine-gone", 3, func(in *incident, m *machine) { in.turnOffMachine(m, true) }},
	{"restore-with-flags", 3, func(in *incident, m *machine) { in.restoreOn([]*machine{m}, ownData, true) }},
	{"restore-without-flags", 3, func(in *incident, m *machine) { in.restoreOn([]*machine{m}, ownData+"-restored", false) }},
	{"restore-that-is-kept", 3, func(in *incident, m *machine) {
		in.restoreOn([]*machine{m}, ownData, false)
		in.start, in.wanted = m, m
	}},
	{"restore-on-two-nodes", 3, func(in *incident, _ *machine) { in.restoreOn(in.all[1:], ownData, false) }},
	{"restore-on-two-nodes-with-flags", 3, func(in *incident, m *machine) { in.restoreOn(in.all[1:], ownData, true); in.wanted = m }},
	{"restore-on-all-nodes", 3, func(in *incident, _ *machine) { in.restoreOn(in.all, ownData, false); in.isRare = true }},
	{"restore-of-a-single-node", 1, func(in *incident, m *machine) { in.restoreOn([]*machine{m}, ownData, false) }},
	{"force-new-cluster", 3, (*incident).forceNewCluster},
	{"member-removed", 3, (*incident).removeMember},
	{"member-never-starts", 3, (*incident).addAbsentMember},
	{"failed-join", 3, (*incident).addAbsentLearner},
	{"quorum-lost-and-machines-off", 3, func(in *incident, _ *machine) { in.turnOffMajority(false) }},
	{"quorum-lost-and-machines-gone", 3, func(in *incident, _ *machine) { in.turnOffMajority(true) }},
	{"quorum-lost-and-etcd-stopped", 3, func(in *incident, _ *machine) { in.moveManifest(in.all[1]); in.moveManifest(in.all[2]) }},
	{"manifest-moved", 3, (*incident).moveManifest},
	{"manifest-copied", 3, (*incident).copyManifest},
	{"kubelet-stopped", 3, (*incident).stopKubelet},
	{"peer-port-closed", 3, (*incident).closePeerPort},
	{"join-at-closed-peer-ports", 3, func(in *incident, _ *machine) { in.joinAtClosedPeerPorts(in.all[2]) }},
}

// TestLongRandomIncidents has one to three accidents, which a seed selects. The advice need not end them, but it must do no
// harm. The choices also depend on races, so CI runs no seed.
//
// It takes -program, like TestLongRandomOperator. A seed that fails prints its trace.
func TestLongRandomIncidents(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	if *incidents == "" {
		t.Skip("runs in make test-seeds")
	}
	for _, seed := range parseSeeds(t, strings.ReplaceAll(*incidents, "kept", keptIncidents)) {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			if isolatedForIncident(t, fmt.Sprint("-incidents=", seed)) {
				in := newIncident(t, uint64(seed), bySeed)
				in.happen()
				in.follow()
			}
		})
	}
}

// isolatedForIncident is isolated, with the flags of an incident.
func isolatedForIncident(t *testing.T, flags ...string) bool {
	if os.Getenv(inRig) == "" { // only the outer run can build a program
		flags = append(flags, fmt.Sprint("-incident-time=", *incidentTime), "-program="+*otherProgram, "-etcdutl="+reference.Path(t, reference.Etcdutl))
	}
	return isolatedWith(t, reference.Etcd37, flags...)
}

var upstreamEtcdutl = flag.String("etcdutl", "", "path of upstream's etcdutl, which the test passes to its own namespaces")

func parseSeeds(t *testing.T, list string) (all []int) {
	for item := range strings.SplitSeq(list, ",") {
		from, to, _ := strings.Cut(item, "-")
		first, err := strconv.Atoi(from)
		must(t, err)
		last, err := strconv.Atoi(cmp.Or(to, from))
		must(t, err)
		if last < first {
			t.Fatalf("-incidents %s has no seed: begin with the lower one", item)
		}
		for seed := first; seed <= last; seed++ {
			all = append(all, seed)
		}
	}
	return all
}

// An incident is a cluster of imitated kubeadm nodes, with what a person would know about it.
type incident struct {
	*operator
	repository, snapshot         string
	workstation                  *machine                       // it has a client certificate, and no etcd
	files                        map[*machine]map[string]string // what a reset deletes
	isReset, isGone              map[*machine]bool
	hasLostData                  map[*machine]bool // through an accident
	writes                       map[*machine]int  // of the ledger, as far as they were read since the last look
	hasClosedPort, hasCopiedData bool
	mustEnd                      bool     // otherwise the advice need only do no harm
	isRare                       bool     // the advice must end with the picture
	start                        *machine // on which the operator begins; nil leaves that to the seed
	wanted                       *machine // whose data the operator keeps; nil means the data with most writes
}

// The ledger of writes: one key is in the backup, and one is not.
const (
	ledgerPrefix = "ledger/"
	backedUp     = ledgerPrefix + "early"
	notBackedUp  = ledgerPrefix + "late"
)

// bySeed is a number of machines.
const bySeed = 0

func newIncident(t *testing.T, seed uint64, machines int) *incident {
	o := &operator{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, seed: seed, trace: &trace{began: time.Now()}, ledger: newLedger()}
	in := &incident{
		operator: o, repository: t.TempDir() + "/", snapshot: t.TempDir() + "/snapshot.db",
		files: map[*machine]map[string]string{}, isReset: map[*machine]bool{},
		isGone: map[*machine]bool{}, hasLostData: map[*machine]bool{},
	}
	t.Cleanup(func() { t.Logf("the trace:\n%s", o.trace) })
	if machines == bySeed {
		machines = oneOf(o, 1, 3, 3, 3, 3, 5)
	}
	o.all = newCluster(t, machines, false, "election-timeout=500", "enable-grpc-gateway=false")
	o.trace.add("%d machines", len(o.all))
	must(t, exec.Command("ip", "route", "add", "unreachable", "10.0.0.0/24").Run()) // as a network answers for a machine that is off
	first := o.all[0]
	in.workstation = &machine{t: t, name: "a workstation", root: t.TempDir()}
	must(t, os.CopyFS(in.workstation.root+clientPKI, os.DirFS(first.root+pki)))
	outside := &machine{t: t, root: t.TempDir()}
	must(t, os.CopyFS(outside.root+pki, os.DirFS(first.root+pki))) // a reset must not take the oracle's certificate
	o.oracle = newOracle(t, []*machine{outside})
	o.oracle.all = o.all
	must(t, o.oracle.withClient(first, func(_ context.Context, client *clientv3.Client) error {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		for range 100 { // the probes of the oracle must not take an emptied cluster past the revision of its backup
			if _, err := client.Put(ctx, backedUp, ""); err != nil {
				return err
			}
		}
		return nil
	}))
	first.want(0, "snapshot save "+in.repository)
	first.want(0, "snapshot copy "+in.repository+"latest "+in.snapshot)
	must(t, o.oracle.put(first, notBackedUp))
	for i, m := range o.all {
		m.becomeKubeadmNode(cmp.Or(*otherProgram, self(t)), in.repository)
		in.files[m] = map[string]string{}
		for _, name := range []string{m.settings(), apiManifest, pki + "ca.crt", pki + "server.crt", pki + "server.key"} {
			in.files[m][name] = m.read(name)
		}
		if i > 0 {
			m.setFlag("initial-cluster", initialCluster(o.all[:i+1]))
			m.setFlag("initial-cluster-state", "existing")
		}
	}
	in.look()
	return in
}

func (m *machine) peerURL() string { return "https://" + m.address + ":2380" }

func initialCluster(machines []*machine) string {
	var members []string
	for _, m := range machines {
		members = append(members, m.name+"="+m.peerURL())
	}
	return strings.Join(members, ",")
}

// look waits until the machines have settled.
func (in *incident) look() {
	if time.Since(in.trace.began) > *incidentTime {
		in.t.Fatalf("%s: not over within %s", deadEnd, *incidentTime)
	}
	in.step++
	in.writes = map[*machine]int{}
	in.oracle.mayNeverSettle = in.hasClosedPort || in.hasCopiedData
	in.seen = in.oracle.scan(in.step)
	in.trace.add("%s", in.seen)
}

// nodes returns the machines that are on, and were not reset.
func (in *incident) nodes() []*machine {
	return in.seen.machines(func(s sight) bool { return !s.isOff && !in.isReset[s.machine] })
}

// happen leaves at least one node.
func (in *incident) happen() {
	accidents := []func(*machine){
		in.emptyData, in.copyData, in.reset, in.turnOff, in.restoreWithUpstream, in.restoreWithUpstream, in.forceNewCluster,
		in.removeMember, in.addAbsentMember, in.moveManifest, in.copyManifest, in.stopKubelet, in.closePeerPort,
	}
	for range oneOf(in.operator, 1, 1, 2, 2, 3) {
		withManifest := slices.DeleteFunc(in.nodes(), func(m *machine) bool { return !m.has(m.settings()) })
		if len(withManifest) > 0 {
			oneOf(in.operator, accidents...)(oneOf(in.operator, withManifest...))
			in.look()
		}
	}
	in.awaitLostLeaders()
}

// awaitLostLeaders waits until the members that take no writes have noticed that, which takes an election timeout.
func (in *incident) awaitLostLeaders() {
	for _, m := range in.seen.machines(func(s sight) bool { return s.answers() && s.isVoter() && !in.seen.mayTakeWrites(s.machine) }) {
		_ = in.oracle.withClient(m, func(ctx context.Context, client *clientv3.Client) error { // the timeout ends the wait, too
			for ; ; time.Sleep(100 * time.Millisecond) {
				if status, err := client.Status(ctx, client.Endpoints()[0]); err != nil || status.Leader == 0 {
					return err
				}
			}
		})
	}
}

// whileStopped changes the files of a machine between a crash of etcd and its next start.
func (m *machine) whileStopped(change func()) {
	m.powerOff()
	change()
	m.reboot()
}

func (m *machine) dataDir() string {
	return m.root + regexp.MustCompile(`--data-dir=(\S+)`).FindStringSubmatch(m.read(m.settings()))[1]
}

func (in *incident) emptyData(m *machine) {
	in.trace.event(m, "ACCIDENT: the data directory is emptied")
	in.hasLostData[m] = true
	m.whileStopped(func() { must(in.t, os.RemoveAll(m.dataDir()+"/member")) })
}

// emptyFirstNode leaves a second cluster, because the settings of the first node name only itself.
func (in *incident) emptyFirstNode() { in.emptyData(in.all[0]) }

func (in *incident) copyData(m *machine) {
	from := oneOf(in.operator, in.nodes()...)
	if from == m || !from.has(from.settings()) || !from.has(ownData+"/member") {
		in.emptyData(m)
		return
	}
	m.whileStopped(func() { in.copyDataFrom(from, m) })
	in.hasCopiedData = true
}

// startWithOlderCopy starts a copy of the first node's data while the last node leads, and is ahead of the copy. The
// leader then sends it a commit index beyond its log, and it crashes.
//
// In copyData, races decide the outcome instead: the copy may also wait, serve clients, or win the election.
func (in *incident) startWithOlderCopy(m *machine) {
	m.whileStopped(func() {
		in.copyDataFrom(in.all[0], m)
		in.look() // waits until the cluster has taken a write
		in.moveLeaderTo(in.all[len(in.all)-1])
	})
	in.hasCopiedData = true
}

// moveLeaderTo returns when the member of a machine leads.
func (in *incident) moveLeaderTo(target *machine) {
	etcdtest.Until(in.t, target.name+" leads", func(context.Context) bool {
		var status *clientv3.StatusResponse
		err := in.oracle.withClient(target, func(ctx context.Context, client *clientv3.Client) (err error) {
			status, err = client.Status(ctx, client.Endpoints()[0])
			return err
		})
		if err != nil || status.Leader == status.Header.MemberId {
			return err == nil
		}
		for _, m := range in.nodes() {
			_ = in.oracle.withClient(m, func(ctx context.Context, client *clientv3.Client) error { // all but the leader refuse
				_, err := client.MoveLeader(ctx, status.Header.MemberId)
				return err
			})
		}
		return false
	})
}

// copyDataFrom replaces the data directory of a stopped machine.
func (in *incident) copyDataFrom(from, m *machine) {
	in.trace.event(m, "ACCIDENT: gets a copy of the data directory of %s", from.name)
	in.hasLostData[m] = true
	must(in.t, os.RemoveAll(m.dataDir()))
	from.whileStopped(func() { must(in.t, os.CopyFS(m.dataDir(), os.DirFS(from.root+ownData))) })
}

func (in *incident) reset(m *machine) {
	if len(in.nodes()) == 1 {
		in.emptyData(m)
		return
	}
	if in.chance(40) {
		in.removeMember(m)
	}
	in.resetNode(m)
}

func (in *incident) resetNode(m *machine) {
	in.trace.event(m, "ACCIDENT: kubeadm reset")
	in.wipe(m)
}

func (in *incident) wipe(m *machine) {
	m.whileStopped(func() {
		for _, path := range slices.Concat(m.glob("/var/lib/etcd*"), m.glob("/etc/kubernetes/*"), m.glob("/var/log/pods")) {
			must(in.t, os.RemoveAll(path))
		}
	})
	in.isReset[m], in.hasLostData[m] = true, true
}

func (in *incident) turnOff(m *machine) {
	if len(in.nodes()) == 1 {
		in.stopKubelet(m)
		return
	}
	in.turnOffMachine(m, in.chance(50))
}

func (in *incident) turnOffMachine(m *machine, isForEver bool) {
	in.isGone[m] = isForEver
	in.trace.event(m, "ACCIDENT: is turned off; for ever: %t", in.isGone[m])
	in.execute(order{on: m, power: powerOff})
}

// turnOffMajority leaves only the first machine.
func (in *incident) turnOffMajority(isForEver bool) {
	for _, m := range in.all[1:] {
		in.turnOffMachine(m, isForEver)
	}
}

// restoreWithUpstream restores the snapshot on a machine, and perhaps on others.
func (in *incident) restoreWithUpstream(m *machine) {
	targets := slices.DeleteFunc(in.nodes(), func(other *machine) bool { return other != m && (in.chance(70) || !other.has(other.settings())) })
	hasFlags, dir := in.chance(50), oneOf(in.operator, ownData, fmt.Sprint(ownData, "-restored-", in.step))
	in.restoreOn(targets, dir, hasFlags)
}

// restoreOn restores the snapshot with upstream's etcdutl. With flags, the targets form one cluster.
func (in *incident) restoreOn(targets []*machine, dir string, hasFlags bool) {
	for _, target := range targets {
		args := []string{"snapshot", "restore", in.snapshot, "--data-dir", target.root + dir}
		if hasFlags {
			args = append(args, "--name", target.name, "--initial-advertise-peer-urls", target.peerURL(), "--initial-cluster", initialCluster(targets))
		}
		in.trace.event(target, "ACCIDENT: etcdutl snapshot restore into %s %s", dir, strings.Join(args[5:], " "))
		in.hasLostData[target] = true
		target.whileStopped(func() {
			must(in.t, os.RemoveAll(target.root+dir))
			must(in.t, exec.Command(*upstreamEtcdutl, args...).Run())
			target.setFlag("data-dir", dir)
		})
	}
}

func (in *incident) forceNewCluster(m *machine) {
	in.trace.event(m, "ACCIDENT: starts with --force-new-cluster")
	m.whileStopped(func() { m.setFlag("force-new-cluster", "true") })
	in.look()
	if hasStarted := in.seen.of(m).answers(); hasStarted && len(in.all) > 1 { // its data is now that of a cluster of its own
		in.hasLostData[m] = true
	}
}

// changeMembers sends a request to a cluster that takes writes. etcd refuses changes until its members have been connected
// for five seconds, and for ever if the quorum is at stake.
func (in *incident) changeMembers(change func(context.Context, *clientv3.Client) error) (err error) {
	serving := in.servingMachine()
	if serving == nil {
		return errors.New("no cluster takes writes")
	}
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(500 * time.Millisecond) {
		if err = in.oracle.withClient(serving[0], change); err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

func (in *incident) removeMember(m *machine) {
	err := in.changeMembers(func(ctx context.Context, client *clientv3.Client) error {
		list, err := client.MemberList(ctx)
		if err != nil {
			return err
		}
		for _, member := range list.Members {
			if member.Name == m.name && len(list.Members) > 1 {
				_, err = client.MemberRemove(ctx, member.ID)
			}
		}
		return err
	})
	in.trace.event(m, "ACCIDENT: its member is removed (error: %v)", err)
}

func (in *incident) addAbsentMember(m *machine) {
	err := in.changeMembers(func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.MemberAdd(ctx, []string{"https://10.0.0.9:2380"})
		return err
	})
	in.trace.event(m, "ACCIDENT: a member is added that never starts (error: %v)", err)
}

func (in *incident) addAbsentLearner(m *machine) {
	must(in.t, in.changeMembers(func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.MemberAddAsLearner(ctx, []string{"https://10.0.0.9:2380"})
		return err
	}))
	in.trace.event(m, "ACCIDENT: a join fails, and leaves a learner")
}

const movedManifest = "/etc/kubernetes/etcd.yaml"

func (in *incident) moveManifest(m *machine) {
	in.trace.event(m, "ACCIDENT: its manifest is moved to /etc/kubernetes")
	must(in.t, os.Rename(m.root+m.settings(), m.root+movedManifest))
}

func (in *incident) copyManifest(m *machine) {
	in.trace.event(m, "ACCIDENT: its manifest is copied")
	m.write(m.settings()+".bak", m.read(m.settings()))
}

func (in *incident) stopKubelet(m *machine) {
	in.trace.event(m, "ACCIDENT: the kubelet is stopped, and etcd ends")
	m.whileStopped(func() { m.write(kubeletStopped, "") })
}

func (in *incident) closePeerPort(m *machine) {
	in.trace.event(m, "ACCIDENT: its peer port is closed")
	m.dropAtPeerPort()
	in.hasClosedPort = true
}

// joinAtClosedPeerPorts makes a machine a new member, which cannot connect to the others. They keep their own connections.
func (in *incident) joinAtClosedPeerPorts(m *machine) {
	in.removeMember(m)
	in.look()
	m.whileStopped(func() {
		must(in.t, os.RemoveAll(m.dataDir()+"/member"))
		must(in.t, in.changeMembers(func(ctx context.Context, client *clientv3.Client) error {
			_, err := client.MemberAdd(ctx, []string{m.peerURL()})
			return err
		}))
		for _, other := range in.all[:2] {
			other.dropAtPeerPort("tcp flags & (syn | ack) == syn")
		}
	})
	in.trace.event(m, "ACCIDENT: joins, but the peer ports of the others are closed")
	in.hasLostData[m], in.hasClosedPort = true, true
}

// dropAtPeerPort adds a firewall rule, which lets only the oracle through. matches limit it to some packets.
func (m *machine) dropAtPeerPort(matches ...string) {
	rules := "add table inet t; add chain inet t c { type filter hook input priority 0; }; add rule inet t c meta mark != " + strconv.Itoa(oracleMark) + " ip daddr " + m.address + " tcp dport 2380 " + strings.Join(matches, " ") + " drop"
	must(m.t, exec.Command(need.Program(m.t, "nft"), rules).Run())
}

// join does what "kubeadm join" does for a control-plane node. Like its phase check-etcd, it needs every member to answer.
func (in *incident) join(m *machine) error {
	var id uint64
	var members []string
	err := in.changeMembers(func(ctx context.Context, client *clientv3.Client) error {
		list, err := client.MemberList(ctx)
		if err != nil {
			return err
		}
		members = []string{initialCluster([]*machine{m})}
		for _, member := range list.Members {
			members = append(members, member.Name+"="+member.PeerURLs[0])
			if in.seen.machines(func(s sight) bool { return s.machine.name == member.Name && s.answers() }) == nil {
				return fmt.Errorf("check-etcd: %q does not answer", member.Name)
			}
		}
		added, err := client.MemberAddAsLearner(ctx, []string{m.peerURL()})
		if err == nil {
			id = added.Member.ID
		}
		return err
	})
	if err != nil {
		return err
	}
	m.whileStopped(func() {
		for name, text := range in.files[m] {
			m.write(name, text)
		}
		m.setFlag("initial-cluster", strings.Join(members, ","))
		m.setFlag("initial-cluster-state", "existing")
		must(in.t, os.RemoveAll(m.root+kubeletStopped)) // kubeadm starts the kubelet
	})
	in.isReset[m] = false
	in.look()
	return in.changeMembers(func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.MemberPromote(ctx, id)
		return err
	})
}
