package verdict

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

func p99(sample float64, count uint64) *cluster.Timing {
	return &cluster.Timing{SampleP99Seconds: &sample, SampleCount: count, TotalP99Seconds: &sample, TotalCount: count}
}

// quiet gives a member 100 syncs before the sample, which took so many seconds in all.
func quiet(t *testing.T, within8ms, within16ms int, seconds float64) func(*cluster.Facts) {
	const text = `# TYPE M histogram
M_bucket{le="0.008"} %d
M_bucket{le="0.016"} %d
M_bucket{le="0.128"} 100
M_sum %f
M_count 100
`
	page, err := cluster.ParseMetrics(strings.NewReader(strings.ReplaceAll(fmt.Sprintf(text, within8ms, within16ms, seconds), "M", cluster.MetricFsync)))
	if err != nil {
		t.Fatal(err)
	}
	m := cluster.Measure(page, page, 0)
	m.Last, m.BackendCommit = page, p99(0, 0)
	return func(f *cluster.Facts) { f.Members[0].Metrics = m }
}

// verdictCase changes one thing in a healthy cluster.
type verdictCase struct {
	change func(*cluster.Facts)
	opts   cluster.Options
	want   Verdict
	checks []problem.Group // checks of the problems and gaps, in order
}

func checkVerdicts(t *testing.T, cases map[string]verdictCase) {
	t.Parallel()
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			facts := factstest.Sound()
			if tc.change != nil {
				tc.change(&facts)
			}
			got := Judge(facts, tc.opts)
			var checks []problem.Group
			for _, p := range got.Problems {
				checks = append(checks, p.Group)
				if p.Evidence == "" || p.Advice.String() == "" {
					t.Errorf("problem without evidence or next step: %+v", p)
				}
			}
			for _, g := range got.Gaps {
				checks = append(checks, g.Group)
			}
			if got.Verdict != tc.want || !slices.Equal(checks, tc.checks) {
				t.Errorf("got %s with %v, want %s with %v\n%+v\n%+v", got.Verdict, checks, tc.want, tc.checks, got.Problems, got.Gaps)
			}
		})
	}
}

// The verdict depends on the voters that are alive.
func TestVerdictsOnQuorum(t *testing.T) {
	checkVerdicts(t, map[string]verdictCase{
		"three healthy members": {want: Healthy},
		"one of three members is dead": {
			change: func(f *cluster.Facts) { factstest.Down(&f.Members[1]) },
			want:   Degraded, checks: []problem.Group{problem.GroupReach, problem.GroupQuorum},
		},
		"no quorum": {
			change: func(f *cluster.Facts) {
				factstest.Down(&f.Members[1])
				factstest.Down(&f.Members[2])
				f.Members[0].Status.LeaderID = 0
				f.Members[0].Reads = &cluster.Reads{Error: "deadline exceeded"}
			},
			want: Unhealthy, checks: []problem.Group{problem.GroupQuorum, problem.GroupReach, problem.GroupReach},
		},
		"this host cannot reach two members, but reads succeed": {
			change: func(f *cluster.Facts) { factstest.Down(&f.Members[1]); factstest.Down(&f.Members[2]) },
			want:   Degraded, checks: []problem.Group{problem.GroupQuorum, problem.GroupReach, problem.GroupReach},
		},
		"no member answers (vmware/etcd-diagnosis#11)": {
			change: func(f *cluster.Facts) {
				f.Members = []cluster.Member{{Endpoint: "http://x:2379", Error: "refused"}}
				f.Cluster = cluster.Cluster{}
			},
			want: Unknown, checks: []problem.Group{problem.GroupReach, problem.GroupReach},
		},
		"a member that is cut off has one problem": {
			change: func(f *cluster.Facts) {
				f.Members[1].Status.LeaderID, f.Members[1].Reads = 0, &cluster.Reads{Error: "no leader"}
			},
			want: Unhealthy, checks: []problem.Group{problem.GroupLeader, problem.GroupQuorum},
		},
		"two leaders are critical": {
			change: func(f *cluster.Facts) { f.Members[1].Status.LeaderID = 2 },
			want:   Unhealthy, checks: []problem.Group{problem.GroupLeader},
		},
		"a learner without reads is healthy": {
			change: func(f *cluster.Facts) {
				f.Members[2].Learner, f.Members[2].Status.Learner, f.Members[2].Reads = true, true, nil
				f.Members[2].Replication = &cluster.Replication{Committed: 100, Applied: 100}
			},
			want: Healthy, checks: []problem.Group{problem.GroupMembers, problem.GroupQuorum},
		},
		"a learner does not receive new entries, but still reports its leader": {
			change: func(f *cluster.Facts) {
				f.Members[2].Learner, f.Members[2].Status.Learner, f.Members[2].Reads = true, true, nil
				f.Members[2].Replication = &cluster.Replication{Committed: 101, Applied: 100}
			},
			want: Degraded, checks: []problem.Group{problem.GroupLag, problem.GroupQuorum},
		},
		"a member that answers but serves no read is not alive": {
			change: func(f *cluster.Facts) { f.Members[1].Reads = &cluster.Reads{Error: "deadline exceeded"} },
			want:   Unhealthy, checks: []problem.Group{problem.GroupReads, problem.GroupQuorum},
		},
	})
}

// Each member has its own name and URL, and answers as itself.
func TestVerdictsOnIdentities(t *testing.T) {
	checkVerdicts(t, map[string]verdictCase{
		"a member of another cluster among the endpoints is critical": {
			change: func(f *cluster.Facts) { f.Members[2].Listed = false },
			want:   Unhealthy, checks: []problem.Group{problem.GroupMembers, problem.GroupQuorum},
		},
		"another member answers at the URL of a member": {
			change: func(f *cluster.Facts) {
				factstest.Down(&f.Members[1])
				f.Members[1].OtherAnswers = []cluster.OtherAnswer{{URL: "http://b:2379", MemberID: 1}}
			},
			want: Unhealthy, checks: []problem.Group{problem.GroupReach, problem.GroupQuorum},
		},
		"members share a URL in addition to their own": {
			change: func(f *cluster.Facts) {
				f.Members[1].OtherAnswers = []cluster.OtherAnswer{{URL: "http://all:2379", MemberID: 1}}
			},
			want: Healthy, checks: []problem.Group{problem.GroupReach},
		},
		"two members share a name": {
			change: func(f *cluster.Facts) { f.Members[1].Name = "a" },
			want:   Degraded, checks: []problem.Group{problem.GroupMembers},
		},
		"two members share their only URL": {
			change: func(f *cluster.Facts) { f.Members[1].ClientURLs = []string{"a:2379/"} },
			want:   Degraded, checks: []problem.Group{problem.GroupMembers},
		},
		"a voter reports that it is a learner (etcd-io/etcd#18347)": {
			change: func(f *cluster.Facts) { f.Members[2].Status.Learner = true },
			want:   Degraded, checks: []problem.Group{problem.GroupQuorum, problem.GroupMembers},
		},
		"members that were not asked are no problem": {
			change: func(f *cluster.Facts) {
				for i := range f.Members[1:] {
					factstest.Down(&f.Members[i+1])
					f.Members[i+1].Error = cluster.NotAsked
				}
			},
			want: Healthy,
		},
	})
}

// The verdict depends on the alarms and the space of the members.
func TestVerdictsOnSpace(t *testing.T) {
	checkVerdicts(t, map[string]verdictCase{
		"NOSPACE is active, but reads succeed (etcd-io/etcd#16337)": {
			change: func(f *cluster.Facts) { f.Members[2].Status.Alarms = []cluster.Alarm{{Kind: "NOSPACE", MemberID: 2}} },
			want:   Unhealthy, checks: []problem.Group{problem.GroupAlarms},
		},
		"an alarm that every member reports is one problem": {
			change: func(f *cluster.Facts) {
				for i := range f.Members {
					f.Members[i].Status.Alarms = []cluster.Alarm{{Kind: "CORRUPT", MemberID: 3}}
				}
			},
			want: Unhealthy, checks: []problem.Group{problem.GroupAlarms},
		},
		"an expected NOSPACE does not hide CORRUPT": {
			change: func(f *cluster.Facts) {
				f.Members[0].Status.Alarms = []cluster.Alarm{{Kind: "NOSPACE", MemberID: 1}, {Kind: "CORRUPT", MemberID: 3}}
			},
			opts: cluster.Options{NoSpace: true}, want: Unhealthy, checks: []problem.Group{problem.GroupAlarms, problem.GroupAlarms},
		},
		"an expected NOSPACE alone is healthy": {
			change: func(f *cluster.Facts) {
				f.Members[0].Status.Alarms = []cluster.Alarm{{Kind: "NOSPACE", MemberID: 1}}
				f.Members[0].Status.SizeBytes = 2 << 30
				f.Members[0].Status.InUseBytes = 2 << 30
			},
			opts: cluster.Options{NoSpace: true}, want: Healthy, checks: []problem.Group{problem.GroupAlarms},
		},
		"the quota is required evidence (etcd-io/etcd#17872)": {
			change: func(f *cluster.Facts) { f.Members[1].Status.QuotaBytes = 0 },
			want:   Unknown, checks: []problem.Group{problem.GroupQuota},
		},
		"a disabled quota is healthy": {
			change: func(f *cluster.Facts) { f.Members[1].Status.QuotaBytes = -1 },
			want:   Healthy,
		},
		"80% of the quota is a warning": {
			change: func(f *cluster.Facts) {
				f.Members[1].Status.SizeBytes, f.Members[1].Status.InUseBytes = 80, 80
				f.Members[1].Status.QuotaBytes = 100
			},
			want: Degraded, checks: []problem.Group{problem.GroupQuota},
		},
		"96% of the quota is critical": {
			change: func(f *cluster.Facts) {
				f.Members[1].Status.SizeBytes, f.Members[1].Status.InUseBytes = 96, 96
				f.Members[1].Status.QuotaBytes = 100
			},
			want: Unhealthy, checks: []problem.Group{problem.GroupQuota},
		},
		"much unused space in the file is a warning": {
			change: func(f *cluster.Facts) { f.Members[1].Status.SizeBytes = 400 << 20 },
			want:   Degraded, checks: []problem.Group{problem.GroupSpace},
		},
	})
}

// The verdict depends on the speed of the members.
func TestVerdictsOnSpeed(t *testing.T) {
	checkVerdicts(t, map[string]verdictCase{
		"entries that are not applied": {
			change: func(f *cluster.Facts) { f.Members[2].Status.Index = 2000 },
			want:   Degraded, checks: []problem.Group{problem.GroupLag},
		},
		"so many entries not applied that etcd refuses writes": {
			change: func(f *cluster.Facts) { f.Members[2].Status.Index = 7000 },
			want:   Unhealthy, checks: []problem.Group{problem.GroupLag, problem.GroupLag, problem.GroupLag},
		},
		"slow reads": {
			change: func(f *cluster.Facts) { f.Members[0].Reads.MedianSeconds = 0.2 },
			want:   Degraded, checks: []problem.Group{problem.GroupReads},
		},
		"a slow disk": {
			change: func(f *cluster.Facts) {
				f.Members[0].Metrics = &cluster.Metrics{WALFsync: p99(0.08, 60), BackendCommit: p99(0.01, 60)}
			},
			want: Degraded, checks: []problem.Group{problem.GroupMetrics},
		},
		"a percentile of three events is not judged": {
			change: func(f *cluster.Facts) {
				f.Members[0].Metrics = &cluster.Metrics{WALFsync: p99(0.08, 3), BackendCommit: p99(0.08, 3)}
			},
			want: Healthy, checks: []problem.Group{problem.GroupFsync}, opts: cluster.Options{Require: []problem.Group{problem.GroupMetrics}},
		},
		"a quiet member whose syncs are slow": {change: quiet(t, 0, 0, 9.5), want: Degraded, checks: []problem.Group{problem.GroupMetrics}},
		"a quiet member that had a bad hour":  {change: quiet(t, 60, 60, 4), want: Healthy},
		"a quiet member just below the limit": {change: quiet(t, 0, 100, 0.9), want: Healthy},
		"the leader changed during the sample": {
			change: func(f *cluster.Facts) {
				f.Members[0].Metrics = &cluster.Metrics{WALFsync: p99(0, 0), BackendCommit: p99(0, 0), LeaderChanges: cluster.Count{Sample: 1}}
			},
			want: Degraded, checks: []problem.Group{problem.GroupMetrics, problem.GroupFsync},
		},
	})
}

// Versions and certificates are judged for each member.
func TestVerdictsOnVersionsAndCertificates(t *testing.T) {
	checkVerdicts(t, map[string]verdictCase{
		"the caller's own certificate is one problem for all URLs": {
			change: func(f *cluster.Facts) {
				for i := range f.Members {
					f.Members[i].Certs = []cluster.Certificate{{URL: "https://a", Use: cluster.CertClient, NotAfter: factstest.Noon().Add(cluster.Day)}, {URL: "https://b", Use: cluster.CertClient, NotAfter: factstest.Noon().Add(cluster.Day)}}
				}
			},
			want: Degraded, checks: []problem.Group{problem.GroupCerts},
		},
		"members differ by one minor version": {
			change: func(f *cluster.Facts) { f.Members[2].Status.Version = "3.6.16" },
			want:   Degraded, checks: []problem.Group{problem.GroupVersion},
		},
		"members differ by two minor versions": {
			change: func(f *cluster.Facts) { f.Members[2].Status.Version = "3.5.35" },
			want:   Unhealthy, checks: []problem.Group{problem.GroupVersion},
		},
		"a release that can lose data": {
			change: func(f *cluster.Facts) {
				for i := range f.Members {
					f.Members[i].Status.Version = "3.5.2"
				}
			},
			want: Degraded, checks: []problem.Group{problem.GroupVersion, problem.GroupVersion, problem.GroupVersion},
		},
		"a certificate expires in three weeks": {
			change: func(f *cluster.Facts) {
				f.Members[0].Certs = []cluster.Certificate{{Use: "peer", NotAfter: factstest.Noon().Add(21 * cluster.Day)}}
			},
			want: Degraded, checks: []problem.Group{problem.GroupCerts},
		},
		"a certificate has expired": {
			change: func(f *cluster.Facts) {
				f.Members[0].Certs = []cluster.Certificate{{Use: "server", NotAfter: factstest.Noon().Add(-cluster.Day)}}
			},
			want: Unhealthy, checks: []problem.Group{problem.GroupCerts},
		},
		"a version of an unknown form is a gap": {
			change: func(f *cluster.Facts) { f.Members[2].Status.Version = "next" },
			want:   Healthy, checks: []problem.Group{problem.GroupVersion},
		},
		"members differ by a major version": {
			change: func(f *cluster.Facts) { f.Members[2].Status.Version = "4.7.0" },
			want:   Unhealthy, checks: []problem.Group{problem.GroupVersion},
		},
	})
}

// Evidence that is missing is a gap. The verdict is only unknown if it is required.
func TestVerdictsOnMissingEvidence(t *testing.T) {
	checkVerdicts(t, map[string]verdictCase{
		"the status is refused for lack of permissions": {
			change: func(f *cluster.Facts) { f.Members[1].Status, f.Members[1].Error = nil, "user name is empty" },
			want:   Unknown, checks: []problem.Group{problem.GroupQuorum, problem.GroupAlarms},
		},
		"missing metrics are a gap": {
			change: func(f *cluster.Facts) { f.Gaps = []problem.Gap{{Member: "a", Group: problem.GroupMetrics}} },
			want:   Healthy, checks: []problem.Group{problem.GroupMetrics},
		},
		"missing metrics are unknown if they are required": {
			change: func(f *cluster.Facts) { f.Gaps = []problem.Gap{{Member: "a", Group: problem.GroupMetrics}} },
			opts:   cluster.Options{Require: []problem.Group{problem.GroupMetrics}}, want: Unknown, checks: []problem.Group{problem.GroupMetrics},
		},
		"metrics without the disk times are gaps": {
			change: func(f *cluster.Facts) { f.Members[0].Metrics = &cluster.Metrics{} },
			want:   Healthy, checks: []problem.Group{problem.GroupMetrics, problem.GroupMetrics},
		},
		"hashes that differ": {
			change: func(f *cluster.Facts) { f.Cluster.Hash = &cluster.Hashes{Revision: 9, Result: cluster.HashesDiffer} },
			want:   Unhealthy, checks: []problem.Group{problem.GroupHash},
		},
		"hashes that could not be compared are a warning and a gap": {
			change: func(f *cluster.Facts) {
				f.Cluster.Hash = &cluster.Hashes{Result: cluster.HashesUnknown}
				f.Gaps = []problem.Gap{{Group: problem.GroupHash}}
			},
			want: Degraded, checks: []problem.Group{problem.GroupHash, problem.GroupHash},
		},
	})
}
