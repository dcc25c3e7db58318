package health

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func p99(sample float64, count uint64) *Timing {
	return &Timing{SampleP99Seconds: &sample, SampleCount: count, TotalP99Seconds: &sample, TotalCount: count}
}

// quiet gives a member 100 syncs before the sample, which took so many seconds in all.
func quiet(t *testing.T, within8ms, within16ms int, seconds float64) func(*Facts) {
	const text = `# TYPE M histogram
M_bucket{le="0.008"} %d
M_bucket{le="0.016"} %d
M_bucket{le="0.128"} 100
M_sum %f
M_count 100
`
	page, err := ParseMetrics(strings.NewReader(strings.ReplaceAll(fmt.Sprintf(text, within8ms, within16ms, seconds), "M", metricFsync)))
	if err != nil {
		t.Fatal(err)
	}
	m := measure(page, page, 0)
	m.Last, m.BackendCommit = page, p99(0, 0)
	return func(f *Facts) { f.Members[0].Metrics = m }
}

// verdictCase changes one thing in a healthy cluster.
type verdictCase struct {
	change func(*Facts)
	opts   Options
	want   Verdict
	checks []Kind // checks of the problems and gaps, in order
}

func checkVerdicts(t *testing.T, cases map[string]verdictCase) {
	t.Parallel()
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			facts := sound()
			if tc.change != nil {
				tc.change(&facts)
			}
			got := Judge(facts, tc.opts)
			var checks []Kind
			for _, p := range got.Problems {
				checks = append(checks, p.Check)
				if p.Evidence == "" || p.Advice.String() == "" {
					t.Errorf("problem without evidence or next step: %+v", p)
				}
			}
			for _, g := range got.Gaps {
				checks = append(checks, g.Check)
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
			change: func(f *Facts) { down(&f.Members[1]) },
			want:   Degraded, checks: []Kind{KindReach, KindQuorum},
		},
		"no quorum": {
			change: func(f *Facts) {
				down(&f.Members[1])
				down(&f.Members[2])
				f.Members[0].Status.LeaderID = 0
				f.Members[0].Reads = &Reads{Error: "deadline exceeded"}
			},
			want: Unhealthy, checks: []Kind{KindQuorum, KindReach, KindReach},
		},
		"this host cannot reach two members, but reads succeed": {
			change: func(f *Facts) { down(&f.Members[1]); down(&f.Members[2]) },
			want:   Degraded, checks: []Kind{KindQuorum, KindReach, KindReach},
		},
		"no member answers (vmware/etcd-diagnosis#11)": {
			change: func(f *Facts) {
				f.Members = []Member{{Endpoint: "http://x:2379", Error: "refused"}}
				f.Cluster = Cluster{}
			},
			want: Unknown, checks: []Kind{KindReach, KindReach},
		},
		"a member that is cut off has one problem": {
			change: func(f *Facts) { f.Members[1].Status.LeaderID, f.Members[1].Reads = 0, &Reads{Error: "no leader"} },
			want:   Unhealthy, checks: []Kind{KindLeader, KindQuorum},
		},
		"two leaders are critical": {
			change: func(f *Facts) { f.Members[1].Status.LeaderID = 2 },
			want:   Unhealthy, checks: []Kind{KindLeader},
		},
		"a learner without reads is healthy": {
			change: func(f *Facts) {
				f.Members[2].Learner, f.Members[2].Status.Learner, f.Members[2].Reads = true, true, nil
				f.Members[2].Replication = &Replication{Committed: 100, Applied: 100}
			},
			want: Healthy, checks: []Kind{KindMembers, KindQuorum},
		},
		"a learner does not receive new entries, but still reports its leader": {
			change: func(f *Facts) {
				f.Members[2].Learner, f.Members[2].Status.Learner, f.Members[2].Reads = true, true, nil
				f.Members[2].Replication = &Replication{Committed: 101, Applied: 100}
			},
			want: Degraded, checks: []Kind{KindLag, KindQuorum},
		},
		"a member that answers but serves no read is not alive": {
			change: func(f *Facts) { f.Members[1].Reads = &Reads{Error: "deadline exceeded"} },
			want:   Unhealthy, checks: []Kind{KindReads, KindQuorum},
		},
	})
}

// Each member has its own name and URL, and answers as itself.
func TestVerdictsOnIdentities(t *testing.T) {
	checkVerdicts(t, map[string]verdictCase{
		"a member of another cluster among the endpoints is critical": {
			change: func(f *Facts) { f.Members[2].Listed = false },
			want:   Unhealthy, checks: []Kind{KindMembers, KindQuorum},
		},
		"another member answers at the URL of a member": {
			change: func(f *Facts) {
				down(&f.Members[1])
				f.Members[1].OtherAnswers = []OtherAnswer{{URL: "http://b:2379", MemberID: 1}}
			},
			want: Unhealthy, checks: []Kind{KindReach, KindQuorum},
		},
		"members share a URL in addition to their own": {
			change: func(f *Facts) { f.Members[1].OtherAnswers = []OtherAnswer{{URL: "http://all:2379", MemberID: 1}} },
			want:   Healthy, checks: []Kind{KindReach},
		},
		"two members share a name": {
			change: func(f *Facts) { f.Members[1].Name = "a" },
			want:   Degraded, checks: []Kind{KindMembers},
		},
		"two members share their only URL": {
			change: func(f *Facts) { f.Members[1].ClientURLs = []string{"a:2379/"} },
			want:   Degraded, checks: []Kind{KindMembers},
		},
		"a voter reports that it is a learner (etcd-io/etcd#18347)": {
			change: func(f *Facts) { f.Members[2].Status.Learner = true },
			want:   Degraded, checks: []Kind{KindQuorum, KindMembers},
		},
		"members that were not asked are no problem": {
			change: func(f *Facts) {
				for i := range f.Members[1:] {
					down(&f.Members[i+1])
					f.Members[i+1].Error = NotAsked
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
			change: func(f *Facts) { f.Members[2].Status.Alarms = []Alarm{{"NOSPACE", 2}} },
			want:   Unhealthy, checks: []Kind{KindAlarms},
		},
		"an alarm that every member reports is one problem": {
			change: func(f *Facts) {
				for i := range f.Members {
					f.Members[i].Status.Alarms = []Alarm{{"CORRUPT", 3}}
				}
			},
			want: Unhealthy, checks: []Kind{KindAlarms},
		},
		"an expected NOSPACE does not hide CORRUPT": {
			change: func(f *Facts) { f.Members[0].Status.Alarms = []Alarm{{"NOSPACE", 1}, {"CORRUPT", 3}} },
			opts:   Options{NoSpace: true}, want: Unhealthy, checks: []Kind{KindAlarms, KindAlarms},
		},
		"an expected NOSPACE alone is healthy": {
			change: func(f *Facts) {
				f.Members[0].Status.Alarms = []Alarm{{"NOSPACE", 1}}
				f.Members[0].Status.SizeBytes = 2 << 30
				f.Members[0].Status.InUseBytes = 2 << 30
			},
			opts: Options{NoSpace: true}, want: Healthy, checks: []Kind{KindAlarms},
		},
		"the quota is required evidence (etcd-io/etcd#17872)": {
			change: func(f *Facts) { f.Members[1].Status.QuotaBytes = 0 },
			want:   Unknown, checks: []Kind{KindQuota},
		},
		"a disabled quota is healthy": {
			change: func(f *Facts) { f.Members[1].Status.QuotaBytes = -1 },
			want:   Healthy,
		},
		"80% of the quota is a warning": {
			change: func(f *Facts) {
				f.Members[1].Status.SizeBytes, f.Members[1].Status.InUseBytes = 80, 80
				f.Members[1].Status.QuotaBytes = 100
			},
			want: Degraded, checks: []Kind{KindQuota},
		},
		"96% of the quota is critical": {
			change: func(f *Facts) {
				f.Members[1].Status.SizeBytes, f.Members[1].Status.InUseBytes = 96, 96
				f.Members[1].Status.QuotaBytes = 100
			},
			want: Unhealthy, checks: []Kind{KindQuota},
		},
		"much unused space in the file is a warning": {
			change: func(f *Facts) { f.Members[1].Status.SizeBytes = 400 << 20 },
			want:   Degraded, checks: []Kind{KindSpace},
		},
	})
}

// The verdict depends on the speed of the members.
func TestVerdictsOnSpeed(t *testing.T) {
	checkVerdicts(t, map[string]verdictCase{
		"entries that are not applied": {
			change: func(f *Facts) { f.Members[2].Status.Index = 2000 },
			want:   Degraded, checks: []Kind{KindLag},
		},
		"so many entries not applied that etcd refuses writes": {
			change: func(f *Facts) { f.Members[2].Status.Index = 7000 },
			want:   Unhealthy, checks: []Kind{KindLag, KindLag, KindLag},
		},
		"slow reads": {
			change: func(f *Facts) { f.Members[0].Reads.MedianSeconds = 0.2 },
			want:   Degraded, checks: []Kind{KindReads},
		},
		"a slow disk": {
			change: func(f *Facts) {
				f.Members[0].Metrics = &Metrics{WALFsync: p99(0.08, 60), BackendCommit: p99(0.01, 60)}
			},
			want: Degraded, checks: []Kind{KindMetrics},
		},
		"a percentile of three events is not judged": {
			change: func(f *Facts) {
				f.Members[0].Metrics = &Metrics{WALFsync: p99(0.08, 3), BackendCommit: p99(0.08, 3)}
			},
			want: Healthy, checks: []Kind{kindFsync}, opts: Options{Require: []Kind{KindMetrics}},
		},
		"a quiet member whose syncs are slow": {change: quiet(t, 0, 0, 9.5), want: Degraded, checks: []Kind{KindMetrics}},
		"a quiet member that had a bad hour":  {change: quiet(t, 60, 60, 4), want: Healthy},
		"a quiet member just below the limit": {change: quiet(t, 0, 100, 0.9), want: Healthy},
		"the leader changed during the sample": {
			change: func(f *Facts) {
				f.Members[0].Metrics = &Metrics{WALFsync: p99(0, 0), BackendCommit: p99(0, 0), LeaderChanges: Count{Sample: 1}}
			},
			want: Degraded, checks: []Kind{KindMetrics, kindFsync},
		},
	})
}

// Versions and certificates are judged for each member.
func TestVerdictsOnVersionsAndCertificates(t *testing.T) {
	checkVerdicts(t, map[string]verdictCase{
		"the caller's own certificate is one problem for all URLs": {
			change: func(f *Facts) {
				for i := range f.Members {
					f.Members[i].Certs = []Certificate{{URL: "https://a", Use: certClient, NotAfter: noon.Add(day)}, {URL: "https://b", Use: certClient, NotAfter: noon.Add(day)}}
				}
			},
			want: Degraded, checks: []Kind{KindCerts},
		},
		"members differ by one minor version": {
			change: func(f *Facts) { f.Members[2].Status.Version = "3.6.16" },
			want:   Degraded, checks: []Kind{KindVersion},
		},
		"members differ by two minor versions": {
			change: func(f *Facts) { f.Members[2].Status.Version = "3.5.35" },
			want:   Unhealthy, checks: []Kind{KindVersion},
		},
		"a release that can lose data": {
			change: func(f *Facts) {
				for i := range f.Members {
					f.Members[i].Status.Version = "3.5.2"
				}
			},
			want: Degraded, checks: []Kind{KindVersion, KindVersion, KindVersion},
		},
		"a certificate expires in three weeks": {
			change: func(f *Facts) { f.Members[0].Certs = []Certificate{{Use: "peer", NotAfter: noon.Add(21 * day)}} },
			want:   Degraded, checks: []Kind{KindCerts},
		},
		"a certificate has expired": {
			change: func(f *Facts) { f.Members[0].Certs = []Certificate{{Use: "server", NotAfter: noon.Add(-day)}} },
			want:   Unhealthy, checks: []Kind{KindCerts},
		},
		"a version of an unknown form is a gap": {
			change: func(f *Facts) { f.Members[2].Status.Version = "next" },
			want:   Healthy, checks: []Kind{KindVersion},
		},
		"members differ by a major version": {
			change: func(f *Facts) { f.Members[2].Status.Version = "4.7.0" },
			want:   Unhealthy, checks: []Kind{KindVersion},
		},
	})
}

// Evidence that is missing is a gap. The verdict is only unknown if it is required.
func TestVerdictsOnMissingEvidence(t *testing.T) {
	checkVerdicts(t, map[string]verdictCase{
		"the status is refused for lack of permissions": {
			change: func(f *Facts) { f.Members[1].Status, f.Members[1].Error = nil, "user name is empty" },
			want:   Unknown, checks: []Kind{KindQuorum, KindAlarms},
		},
		"missing metrics are a gap": {
			change: func(f *Facts) { f.Gaps = []Gap{{Member: "a", Check: KindMetrics}} },
			want:   Healthy, checks: []Kind{KindMetrics},
		},
		"missing metrics are unknown if they are required": {
			change: func(f *Facts) { f.Gaps = []Gap{{Member: "a", Check: KindMetrics}} },
			opts:   Options{Require: []Kind{KindMetrics}}, want: Unknown, checks: []Kind{KindMetrics},
		},
		"metrics without the disk times are gaps": {
			change: func(f *Facts) { f.Members[0].Metrics = &Metrics{} },
			want:   Healthy, checks: []Kind{KindMetrics, KindMetrics},
		},
		"hashes that differ": {
			change: func(f *Facts) { f.Cluster.Hash = &Hashes{Revision: 9, Result: HashesDiffer} },
			want:   Unhealthy, checks: []Kind{KindHash},
		},
		"hashes that could not be compared are a warning and a gap": {
			change: func(f *Facts) {
				f.Cluster.Hash = &Hashes{Result: HashesUnknown}
				f.Gaps = []Gap{{Check: KindHash}}
			},
			want: Degraded, checks: []Kind{KindHash, KindHash},
		},
	})
}

func TestErr(t *testing.T) {
	warned := []Problem{{Severity: Warning}}
	for name, tc := range map[string]struct {
		report Report
		strict bool
		want   error
	}{
		"healthy":                          {Report{Verdict: Healthy}, true, nil},
		"degraded":                         {Report{Verdict: Degraded, Problems: warned}, false, nil},
		"degraded with strict":             {Report{Verdict: Degraded, Problems: warned}, true, ErrUnhealthy},
		"unhealthy":                        {Report{Verdict: Unhealthy}, false, ErrUnhealthy},
		"unknown":                          {Report{Verdict: Unknown, Problems: warned}, false, ErrUnknown},
		"a warning with strict, and a gap": {Report{Verdict: Unknown, Problems: warned}, true, ErrUnhealthy},
	} {
		t.Run(name, func(t *testing.T) {
			if got := tc.report.Err(tc.strict); !errors.Is(got, tc.want) || (got == nil) != (tc.want == nil) {
				t.Errorf("Err = %v, want %v", got, tc.want)
			}
		})
	}
}

func TestJudgeHashes(t *testing.T) {
	a, b := MemberHash{Member: "a", Hash: 1, CompactRevision: 5}, MemberHash{Member: "b", Hash: 1, CompactRevision: 5}
	other, elsewhere, dead := b, b, MemberHash{Member: "c", Error: "down"}
	other.Hash, elsewhere.CompactRevision = 2, 7
	differentElsewhere := elsewhere
	differentElsewhere.Hash = 3
	for name, tc := range map[string]struct {
		hashes []MemberHash
		want   HashResult
	}{
		"the same":                               {[]MemberHash{a, b}, HashesEqual},
		"another":                                {[]MemberHash{a, other}, HashesDiffer},
		"different compact revisions":            {[]MemberHash{a, differentElsewhere}, HashesUnknown},
		"members that do not answer are ignored": {[]MemberHash{a, b, dead}, HashesEqual},
		"a single hash":                          {[]MemberHash{a, dead}, HashesUnknown},
		"a difference, and a hash that cannot be compared":  {[]MemberHash{a, other, elsewhere}, HashesDiffer},
		"two equal hashes, and one that cannot be compared": {[]MemberHash{a, b, elsewhere}, HashesUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			if got := judgeHashes(9, tc.hashes).Result; got != tc.want {
				t.Errorf("got %s, want %s", got, tc.want)
			}
		})
	}
}
