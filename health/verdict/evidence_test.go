package verdict

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

// A problem says what is wrong with which member, and what to do next.
func TestWhatAProblemSays(t *testing.T) {
	t.Parallel()
	alarm := func(kind string, id uint64) func(*cluster.Facts) {
		return func(f *cluster.Facts) { f.Members[0].Status.Alarms = []cluster.Alarm{{Kind: kind, MemberID: id}} }
	}
	silent := func(change func(*cluster.Member)) func(*cluster.Facts) {
		return func(f *cluster.Facts) {
			factstest.Down(&f.Members[1])
			change(&f.Members[1])
		}
	}
	for name, tc := range map[string]struct {
		change                 func(*cluster.Facts)
		member, evidence, next string // parts of one problem
	}{
		"one member without a leader": {func(f *cluster.Facts) { f.Members[1].Status.LeaderID = 0 }, "b", "the member has no leader", "between this member and the others"},
		"all without a leader": {func(f *cluster.Facts) {
			for i := range f.Members {
				f.Members[i].Status.LeaderID, f.Members[i].Reads = 0, &cluster.Reads{Error: "timeout"}
			}
		}, "", "the cluster has no leader: 3 of 3 voters answer", "check the network between the members"},
		"quorum is lost": {func(f *cluster.Facts) {
			factstest.Down(&f.Members[1])
			factstest.Down(&f.Members[2])
			f.Members[0].Reads = &cluster.Reads{Error: "timeout"} // it still takes itself for the leader
		}, "", "quorum is lost: 1 of 3 voters answers, 2 are needed", "start or resume etcd on b or c\n"},
		"two leaders": {func(f *cluster.Facts) { f.Members[1].Status.LeaderID = 2 }, "", "0000000000000001 according to a, c; 0000000000000002 according to b", "the network"},

		"NOSPACE":                        {alarm(cluster.AlarmNoSpace, 2), "b", "NOSPACE is active", RecoverNext},
		"NOSPACE of an unknown member":   {alarm(cluster.AlarmNoSpace, 9), "0000000000000009", "NOSPACE is active", RecoverNext},
		"CORRUPT":                        {alarm(cluster.AlarmCorrupt, 2), "b", "differs from the other members", "etcdkit check consistency"},
		"CORRUPT of a removed member":    {alarm(cluster.AlarmCorrupt, 9), "0000000000000009", "for a removed member", GoneNext},
		"an alarm of a later release":    {alarm("FROZEN", 2), "b", "alarm FROZEN is active", "etcdkit alarm list"},
		"the quota while NOSPACE active": {func(f *cluster.Facts) { alarm(cluster.AlarmNoSpace, 2)(f); f.Members[1].Status.QuotaBytes = 20 << 20 }, "b", "100% of the quota", RecoverNext},
		"the quota without an alarm":     {func(f *cluster.Facts) { f.Members[1].Status.QuotaBytes = 20 << 20 }, "b", "100% of the quota", RoomNext},

		"other data": {func(f *cluster.Facts) {
			f.Cluster.Hash = &cluster.Hashes{Result: cluster.HashesDiffer, Revision: 9, Members: []cluster.MemberHash{{Member: "a", Hash: 1, CompactRevision: 5}, {Member: "b", Hash: 2, CompactRevision: 5}, {Member: "c", Error: "timeout"}}}
		}, "", "at revision 9: a 00000001 (compacted at 5), b 00000002 (compacted at 5)", "etcdkit check consistency"},
		"a member with more data": {func(f *cluster.Facts) {
			f.Cluster.Hash = &cluster.Hashes{Result: cluster.HashesDiffer, Ahead: "b is at revision 10"}
		}, "", "differs: b is at revision 10", "etcdkit check consistency"},

		"a silent member":            {silent(func(*cluster.Member) {}), "b", "no answer at http://b:2379: connection refused", "check the etcd log"},
		"one that this host can see": {silent(func(m *cluster.Member) { m.FromList, m.Cause = true, cluster.CauseRefused }), "b", "no answer at http://b:2379: connection refused", "start etcd there"},
		"one that this host may not see": {silent(func(m *cluster.Member) {
			m.FromList, m.Error, m.Cause = true, "it does not respond", cluster.CauseSilent
		}), "b", "http://b:2379 does not respond", "use another host or other --endpoints"},
		"one that was never started":    {silent(func(m *cluster.Member) { m.ClientURLs, m.Error = nil, "not started" }), "b", "not started", "start etcd there"},
		"a learner that is being added": {silent(func(m *cluster.Member) { m.ClientURLs, m.PeerURLs, m.Learner = nil, []string{"http://b:2380"}, true }), "b", "is being added at http://b:2380", "start etcd there"},
		"a replacement that has not started": {func(f *cluster.Facts) {
			silent(func(m *cluster.Member) { m.ClientURLs, m.PeerURLs, m.Learner = nil, []string{"http://b:2380"}, true })(f)
			f.Cluster.Replacing = []cluster.Replacement{{OldID: "1", OldName: "a", Name: "d", PeerURLs: []string{"http://b:2380"}}}
		}, "b", "d is being added at http://b:2380 to replace a", "etcdkit member replace 1 --name d --peer-urls http://b:2380"},
		"a silent member that is being replaced": {func(f *cluster.Facts) {
			silent(func(*cluster.Member) {})(f)
			f.Cluster.Replacing = []cluster.Replacement{{OldID: "2", Name: "d"}}
		}, "b", "no answer at http://b:2379", "d is replacing this member: no action is needed while `member replace` runs. If it was interrupted, resume it:\n  etcdkit member replace 2"},
		"a learner beside two voters": {func(f *cluster.Facts) { f.Members[2].Learner = true }, "", "2 voters tolerate 0 failures", "give it a vote when it has caught up:\n  etcdkit member promote 0000000000000003 --wait"},
		"a replacement beside two voters": {func(f *cluster.Facts) {
			f.Members[2].Learner, f.Members[2].PeerURLs = true, []string{"http://c:2380"}
			f.Cluster.Replacing = []cluster.Replacement{{OldID: "1", OldName: "a", Name: "c", PeerURLs: []string{"http://c:2380"}}}
		}, "", "2 voters tolerate 0 failures", "resume it:\n  etcdkit member replace 1 --name c"},
		"an endpoint of no member": {silent(func(m *cluster.Member) { m.Listed = false }), "b", "belongs to no known member: connection refused", "check --endpoints"},
		"an endpoint, no member is known": {func(f *cluster.Facts) {
			f.Members = f.Members[:1]
			factstest.Down(&f.Members[0])
			f.Members[0].Listed, f.Cluster.Voters = false, 0
		}, "a", "no answer: connection refused", "check --endpoints"},
		"another answers at its only URL": {silent(func(m *cluster.Member) { m.OtherAnswers = []cluster.OtherAnswer{{URL: "http://b:2379/", MemberID: 1}} }), "b", "another member answers: a (0000000000000001)", "--advertise-client-urls"},
		"another answers at a shared URL": {silent(func(m *cluster.Member) { m.OtherAnswers = []cluster.OtherAnswer{{URL: "http://all", MemberID: 1}} }), "b", "no answer at http://b:2379: connection refused; at http://all", "check the etcd log"},
		"another cluster answers": {silent(func(m *cluster.Member) {
			m.OtherAnswers = []cluster.OtherAnswer{{URL: "http://b:2379", MemberID: 9, MemberIDHex: "09", ClusterIDHex: "0c"}}
		}), "b", "another member answers: member 09 of cluster 0c", "ANOTHER CLUSTER"},
		"another answers at a load balancer": {func(f *cluster.Facts) {
			silent(func(m *cluster.Member) {
				m.Endpoint, m.OtherAnswers = "http://all", []cluster.OtherAnswer{{URL: "http://all", MemberID: 1, ClusterIDHex: f.Cluster.IDHex}}
			})(f)
		}, "b", "at http://all, another member answers now", "a load balancer"},
		"a shared URL beside its own": {func(f *cluster.Facts) {
			f.Members[1].OtherAnswers = []cluster.OtherAnswer{{URL: "http://all", MemberID: 1}}
		}, "b", "at http://all, which this member advertises", "no action is needed"},

		"too few voters seen": {func(f *cluster.Facts) { factstest.Down(&f.Members[1]); factstest.Down(&f.Members[2]) }, "", "reads succeed, but this host sees only 1 of 3 voters alive", ElsewhereNext},
		"no leader, and a silent voter": {func(f *cluster.Facts) {
			factstest.Down(&f.Members[1])
			for _, m := range []*cluster.Member{&f.Members[0], &f.Members[2]} {
				m.Status.LeaderID, m.Reads = 0, &cluster.Reads{Error: "no leader"}
			}
		}, "", "but cannot elect one", "etcd on b; if that does not help, check the network"},
		"no voter to spare":  {silent(func(*cluster.Member) {}), "", "the next failure stops the cluster", "start or repair these voters first: b (0000000000000002)"},
		"one name for two":   {func(f *cluster.Facts) { f.Members[1].Name = "a" }, "", `2 members have the name "a": a (0000000000000001), a (0000000000000002)`, "unique --name"},
		"one URL for two":    {func(f *cluster.Facts) { f.Members[1].ClientURLs = []string{"a:2379"} }, "", "2 members advertise http://a:2379 as their only client URL", "its own client URL"},
		"two minor versions": {func(f *cluster.Facts) { f.Members[2].Status.Version = "3.6.16" }, "", "3.6 on c; 3.7 on a, b", "finish the upgrade"},
		"a learner": {func(f *cluster.Facts) {
			m := &f.Members[2]
			m.Learner, m.Status.Learner, m.Reads, m.Replication = true, true, nil, &cluster.Replication{}
		}, "c", "is a learner and has no vote", "etcdkit member promote 0000000000000003 --wait"},
		"a certificate without its URL, so that members share a line": {func(f *cluster.Facts) {
			f.Members[1].Certs = []cluster.Certificate{{URL: "https://b", Use: "peer", Subject: "etcd", NotAfter: factstest.Noon()}}
		}, "b", "the peer certificate (etcd) expired", "renew it"},
		"one of two certificates": {func(f *cluster.Facts) {
			f.Members[1].Certs = []cluster.Certificate{{URL: "https://b", Use: "peer", NotAfter: factstest.Noon()}, {URL: "https://c", Use: "peer", NotAfter: factstest.Noon()}}
		}, "b", "the peer certificate at https://c", "renew it"},
		"the caller's certificate": {func(f *cluster.Facts) {
			f.Members[1].Certs = []cluster.Certificate{{Use: cluster.CertClient, Subject: "root", NotAfter: factstest.Noon()}}
		}, "", "your client certificate (root) expired on 2026-05-01", "renew it"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			facts := factstest.Sound()
			tc.change(&facts)
			problems := Judge(facts, cluster.Options{}).Problems
			for _, p := range problems {
				if p.Member == tc.member && strings.Contains(p.Evidence, tc.evidence) && strings.Contains(p.Advice.String(), tc.next) {
					return
				}
			}
			t.Errorf("no problem of %q says %q and %q: %+v", tc.member, tc.evidence, tc.next, problems)
		})
	}
	if got := cluster.AliveFirst(factstest.Sound()); got != "add a member first" {
		t.Errorf("with all voters alive: %s", got)
	}
}

// The error of a check has room for one cause: the worst problem, or the first gap in required
// evidence.
func TestWhatTheErrorOfACheckSays(t *testing.T) {
	t.Parallel()
	answered := cluster.Facts{Members: []cluster.Member{{Reachable: true}}}
	gaps := answered
	gaps.Gaps = []problem.Gap{{Member: "a", Group: problem.GroupCerts, Reason: "none"}, {Member: "b", Group: problem.GroupQuota, Reason: "refused", Required: true}}
	for want, report := range map[string]Report{
		"b: it is down":                         {Verdict: Unhealthy, Problems: []problem.Problem{{Member: "b", Evidence: "it is down"}, {Evidence: "slow"}}},
		"healthy: two leaders":                  {Verdict: Unhealthy, Problems: []problem.Problem{{Evidence: "two leaders"}}},
		"healthy: unhealthy":                    {Verdict: Unhealthy},
		"unknown: no endpoint answered":         {Verdict: Unknown},
		"unknown: b: cannot check quota":        {Verdict: Unknown, Facts: gaps},
		"unknown: required evidence is missing": {Verdict: Unknown, Facts: answered},
	} {
		if err := report.Err(false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if err := (Report{Verdict: Unknown, Cluster: cluster.Cluster{Answering: 1}}).Err(false); strings.Contains(err.Error(), "no endpoint") {
		t.Errorf("a voter has answered: %v", err)
	}
}
