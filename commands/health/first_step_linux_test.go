package health_test

import (
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func TestLongTheFirstStepWorksForSpace(t *testing.T) {
	need.SecondTier(t)
	const fragmented = "--min-free 1 --max-fragmentation 0.0001"
	p := newPatient(t)
	third := p.status(2).Header.MemberId
	p.fill(0.1)
	p.run(0, p.firstStep(fragmented, "is unused"), "dry run")
	p.fill(0.81)
	withoutMetrics := commandsIn(p.finds("", "of the quota is used", "!NOSPACE", "!no leader", "!read failed")) // db du can come first
	p.run(0, strings.Join(withoutMetrics, " && "), "live key", "dry run")
	p.run(0, p.firstStep("--sample 1ms", "of the quota is used", "never been compacted", "!NOSPACE"), "live key", "dry run")

	p.Members[2].Stop()
	p.run(0, p.firstStep(fragmented, "m3: no answer", "of the quota is used", "!alarm recover", "!defrag-all")+" --dry-run")
	p.run(5, "etcdkit alarm recover", "no member can be taken out of service") // writes still work

	p.fill(2)
	p.arm(third, pb.AlarmType_NOSPACE)
	step := p.firstStep("--sample 1ms", "NOSPACE is active", "a restart would lose the quorum")
	p.run(0, step, "reads and deletes can stop", "m3: it is down", "!not selected", "a restart would lose the quorum")
	p.run(0, strings.Replace(step, "--dry-run", "--yes", 1), "the member is down, and the others have room")
	p.run(0, "etcdkit put after recovery")

	p.Members[2].Launch()
	p.firstStep("", "3 of 3 voters alive", "m3: ", "alarm recover")
	p.run(0, "etcdkit alarm recover --yes && etcdkit "+healthLine+" --wait 1m", "HEALTHY: ")
}

// fillWithLiveKeys arms NOSPACE. No compaction frees live keys, so "alarm recover" refuses until some are deleted.
func (p *patient) fillWithLiveKeys() {
	p.t.Helper()
	etcdtest.Fill(p.t, p.client, "/logs/", patientQuota/4096, 4096)
	p.Members[0].Stop() // with the quota from the start, free pages would take a varying share of it
	p.Members[0].AddFlags(fmt.Sprint("--quota-backend-bytes=", patientQuota))
	p.Start()
	p.run(1, "etcdkit put one more", "database space exceeded")
	p.run(5, "etcdkit alarm recover --dry-run", "live data alone")
}

func TestLongTheFirstStepWorksForLiveKeysThatFillTheQuota(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	p := patientOf(t, etcdtest.ServerOptions{})
	p.fillWithLiveKeys()
	p.run(0, p.firstStep("--sample 1ms", "NOSPACE is active", "live keys fill", "alarm recover"), "/logs/")
	p.run(0, "etcdkit del --prefix /logs/ --yes")
	step := p.firstStep("--sample 1ms", "NOSPACE is active", "!live keys fill")
	p.run(0, strings.Replace(step, "--dry-run", "--yes", 1)+" && etcdkit put after recovery")
}

func TestLongTheFirstStepWorksForLiveKeysBesideManySmallRevisions(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	p := patientOf(t, etcdtest.ServerOptions{})
	p.write(3 * patientQuota / 4096)
	if _, err := p.client.Compact(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	p.fillWithLiveKeys()
	p.run(0, p.firstStep("", "NOSPACE is active"), "/logs/") // without metrics
	steps := commandsIn(p.finds("--sample 1ms", "NOSPACE is active", "live keys fill", "alarm recover"))
	p.run(0, steps[0], "/logs/")
	p.run(0, "etcdkit del --prefix /logs/ --yes")
	p.run(0, strings.Replace(steps[1], "--dry-run", "--yes", 1)+" && etcdkit put after recovery")
}

func TestLongTheFirstStepWorksForAFullLearner(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	p := patientOf(t, etcdtest.ServerOptions{})
	learner := p.Join(t)
	p.add(p.client.MemberAddAsLearner, learner.PeerURL)
	learner.AddFlags(fmt.Sprint("--quota-backend-bytes=", patientQuota))
	learner.Start()
	p.fill(100)
	p.run(0, p.firstStep("", "NOSPACE is active", "does not defragment a learner")+" --yes", "emoved")
	p.run(0, strings.Replace(p.firstStep("", "NOSPACE is active"), "--dry-run", "--yes", 1)+" && etcdkit put after recovery")
}

func TestLongTheFirstStepWorksForTwoVoters(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	p := patientOf(t, etcdtest.ServerOptions{Members: 2, Elections: true})
	third := p.Join(t)
	p.run(0, strings.NewReplacer("NAME", third.Name, "URL", third.PeerURL).Replace(p.firstStep("", "2 voters tolerate 0 failures")))
	third.Start()
	p.run(0, p.firstStep("", "a third member is being added", "has no vote"))
	p.recovers("3 of 3 voters alive")
}

func TestLongTheFirstStepWorksForVersions(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	p := patientOf(t, etcdtest.ServerOptions{Members: 3, Elections: true, Program: reference.Etcd36})
	upgrade := func(m *etcdtest.Server) {
		m.Use(reference.Etcd37)
		m.Start()
	}
	p.Members[1].Stop()
	upgrade(p.Members[1])
	p.Members[2].Stop()
	p.run(0, p.firstStep("", "different minor versions", "a restart would lose the quorum", "only then, finish the upgrade")+" --dry-run")
	upgrade(p.Members[2])
	p.Members[0].Stop()
	upgrade(p.Members[0])
	p.recovers("!minor versions")
}

func TestLongTheFirstStepWorksForMembers(t *testing.T) {
	need.SecondTier(t)
	p := newPatient(t)
	p.add(p.client.MemberAdd, "http://"+porttest.Reserve(t))
	p.run(0, p.firstStep("", "never started", "!ANOTHER")+" --yes", "emoved")

	learner := p.Join(t)
	p.add(p.client.MemberAddAsLearner, learner.PeerURL)
	promote := p.firstStep("", "has never started", "!ANOTHER")
	learner.Start()
	if again := p.firstStep("", "has no vote"); again != promote {
		t.Errorf("%q before its start, and %q after it", promote, again)
	}
	p.Members[2].Stop()
	p.run(0, p.firstStep("", "m3: no answer")+" --yes", "emoved")
	p.run(0, promote)
	p.recovers("3 of 3 voters alive")
}

func TestLongTheFirstStepWorksForAlarmsAndDowngrades(t *testing.T) {
	need.SecondTier(t)
	p := newCalmPatient(t)
	p.arm(0xabc, pb.AlarmType_CORRUPT)
	p.run(0, p.firstStep("", "for a removed member"), "EQUAL")
	p.run(0, "etcdkit put after disarm && etcdkit downgrade enable 3.6 --yes")
	p.run(0, p.firstStep("", "a downgrade to 3.6"))

	id := p.status(1).Header.MemberId
	p.arm(id, pb.AlarmType_NOSPACE)
	p.arm(id, pb.AlarmType_CORRUPT)
	p.run(0, p.firstStep("", "NOSPACE is active", "CORRUPT is active", "!alarm recover"), "EQUAL")
}

// The restores also give the members different compact revisions, so no hashes can be compared.
func TestLongMembersFromDifferentSnapshots(t *testing.T) {
	need.SecondTier(t)
	p := newPatient(t)
	p.run(0, "etcdkit put a 1 && etcdkit snapshot save old.db && etcdkit put b 1 && etcdkit snapshot save new.db")
	for _, m := range p.Members {
		p.wipe(m)
	}
	for i, file := range []string{"new.db", "old.db", "new.db"} {
		m := p.Members[i]
		p.run(0, "etcdkit snapshot restore "+file+" --bump-revision 1000 --mark-compacted --initial-cluster-token same --data-dir "+m.DataDir+
			" --name "+m.Name+" --initial-cluster "+p.InitialCluster())
	}
	p.Start()
	p.run(3, p.firstStep("", "UNHEALTHY: m2: its data differs", "3 of 3"), `"b"`, "m2 disagrees", "!m1 disagrees")
	p.Members[2].Stop()
	p.run(3, p.firstStep("", "UNHEALTHY: the members' data differs"), `"b"`, "no majority", "!disagrees")
}

// The members have the same revision, so only their hashes differ.
func TestLongTheFirstStepWorksForAChangedValue(t *testing.T) {
	need.SecondTier(t)
	p := newPatient(t)
	p.run(0, "etcdkit put key stored-value")
	p.recovers()
	m := p.Members[2]
	m.Stop()
	p.run(0, "LC_ALL=C sed -i s/stored-value/broken-value/g "+m.DataDir+"/member/snap/db")
	p.run(0, p.firstStep("--hash", "m3: no answer", "equal at revision 2; not compared: m3")+" --dry-run")
	p.Members[1].Stop()
	p.finds("--hash --command-timeout 2s", "could not be compared", "!equal")
	p.Members[1].Start()
	m.Start()
	p.run(3, p.firstStep("--hash", "differs at revision", "3 of 3"), `"key"`, "m3 disagrees")
}

func TestLongTheFirstStepWorksForAnInterruptedReplacement(t *testing.T) {
	need.SecondTier(t)
	p := newPatient(t)
	fourth := p.Join(t)
	p.run(1, "etcdkit member replace m3 --yes --deadline 8s --name m4 --peer-urls "+fourth.PeerURL)
	resume := p.firstStep("", "m4 is being added", "to replace m3")
	fourth.Start()
	if again := p.firstStep("", "a learner that replaces m3"); again != resume {
		t.Errorf("%q before its start, and %q after it", resume, again)
	}
	p.Members[2].Stop()
	p.run(0, p.firstStep("", "m4 is replacing this member")+" --yes")
	p.recovers("3 of 3 voters alive", "m4", "!m3")
}

func TestLongTheFirstStepWorksBeforeAnUpgrade(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	p := patientOf(t, etcdtest.ServerOptions{Program: reference.Etcd36})
	const check = "--upgrade-to 3.7"
	other := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	p.run(0, "mkdir backups && etcdkit snapshot save other.db --endpoints "+other.Members[0].Endpoint)
	p.run(0, p.firstStep(check+" --snapshot "+p.dir+"/other.db", "contains no member of this cluster"))
	all := check + " --snapshot " + p.dir + "/now.db --repository " + p.dir + "/backups"
	p.run(0, p.firstStep(all, "there is no good backup"))
	p.finds(all, "READY", "!NOT READY")

	learner := p.Join(t)
	p.add(p.client.MemberAddAsLearner, learner.PeerURL)
	learner.Start()
	p.run(0, p.firstStep(check, "it is still a learner"))
	p.run(0, "etcdkit downgrade enable 3.5 --yes")
	p.run(0, p.firstStep(check, "NOT READY", "a downgrade to 3.5"))
	p.finds(check, "READY", "!NOT READY")
}
