package verdict

import (
	"strings"
	"testing"
	"time"

	"github.com/coreos/go-semver/semver"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

// Tests each limit at its value and next to it. The documentation contains these numbers.
func TestLimitsOfJudgement(t *testing.T) {
	t.Parallel()
	status := func(change func(*cluster.Status)) func(*cluster.Facts) {
		return func(f *cluster.Facts) { change(f.Members[2].Status) }
	}
	reads := func(median float64) func(*cluster.Facts) {
		return func(f *cluster.Facts) { f.Members[2].Reads = &cluster.Reads{Count: 5, MedianSeconds: median} }
	}
	cert := func(left time.Duration) func(*cluster.Facts) {
		return func(f *cluster.Facts) {
			f.Members[2].Certs = []cluster.Certificate{{Use: "server", NotAfter: factstest.Noon().Add(left)}}
		}
	}
	metrics := func(m cluster.Metrics) func(*cluster.Facts) {
		return func(f *cluster.Facts) {
			for _, t := range []**cluster.Timing{&m.WALFsync, &m.BackendCommit} {
				if *t == nil {
					*t = p99(0, 0)
				}
			}
			f.Members[2].Metrics = &m
		}
	}
	quota := func(size int64) func(*cluster.Facts) {
		return status(func(s *cluster.Status) { s.SizeBytes, s.InUseBytes, s.QuotaBytes = size, size, 1000 })
	}
	ahead := func(others uint64) func(*cluster.Facts) {
		return func(f *cluster.Facts) {
			for i := range 2 {
				f.Members[i].Status.Index, f.Members[i].Status.Applied = others, others
			}
		}
	}
	const none = problem.Severity("")
	for name, tc := range map[string]struct {
		change func(*cluster.Facts)
		check  problem.Group
		want   problem.Severity
	}{
		"reads of 100 ms":             {reads(0.1), problem.GroupReads, none},
		"slower reads":                {reads(0.101), problem.GroupReads, problem.Warning},
		"999 entries not applied":     {status(func(s *cluster.Status) { s.Index = 1099 }), problem.GroupLag, none},
		"1,000 entries not applied":   {status(func(s *cluster.Status) { s.Index = 1100 }), problem.GroupLag, problem.Warning},
		"4,999 entries not applied":   {status(func(s *cluster.Status) { s.Index = 5099 }), problem.GroupLag, problem.Warning},
		"5,000 entries not applied":   {status(func(s *cluster.Status) { s.Index = 5100 }), problem.GroupLag, problem.Critical},
		"4,999 entries behind others": {ahead(5099), problem.GroupLag, none},
		"5,000 entries behind others": {ahead(5100), problem.GroupLag, problem.Warning},
		"79.9% of the quota":          {quota(799), problem.GroupQuota, none},
		"80% of the quota":            {quota(800), problem.GroupQuota, problem.Warning},
		"94.9% of the quota":          {quota(949), problem.GroupQuota, problem.Warning},
		"95% of the quota":            {quota(950), problem.GroupQuota, problem.Critical},
		"half of 200 MiB unused":      {status(func(s *cluster.Status) { s.SizeBytes, s.InUseBytes = 200<<20, 100<<20 }), problem.GroupSpace, problem.Warning},
		"less than 100 MiB unused":    {status(func(s *cluster.Status) { s.SizeBytes, s.InUseBytes = 200<<20-2, 100<<20-1 }), problem.GroupSpace, none},
		"less than half unused":       {status(func(s *cluster.Status) { s.SizeBytes, s.InUseBytes = 300<<20, 151<<20 }), problem.GroupSpace, none},
		"certificate valid for 30 d":  {cert(30 * 24 * time.Hour), problem.GroupCerts, none},
		"certificate valid for less":  {cert(30*24*time.Hour - time.Second), problem.GroupCerts, problem.Warning},
		"certificate valid for 1 s":   {cert(time.Second), problem.GroupCerts, problem.Warning},
		"certificate expires now":     {cert(0), problem.GroupCerts, problem.Critical},
		"fsync in 10 ms":              {metrics(cluster.Metrics{WALFsync: p99(0.010, 50)}), problem.GroupMetrics, none},
		"a slower fsync":              {metrics(cluster.Metrics{WALFsync: p99(0.011, 50)}), problem.GroupMetrics, problem.Warning},
		"a slower fsync, 49 events":   {metrics(cluster.Metrics{WALFsync: p99(0.011, 49)}), problem.GroupMetrics, none},
		"a commit in 25 ms":           {metrics(cluster.Metrics{BackendCommit: p99(0.025, 50)}), problem.GroupMetrics, none},
		"a slower commit":             {metrics(cluster.Metrics{BackendCommit: p99(0.026, 50)}), problem.GroupMetrics, problem.Warning},
		"no failures":                 {metrics(cluster.Metrics{}), problem.GroupMetrics, none},
		"proposals fail while a voter is down": {func(f *cluster.Facts) {
			metrics(cluster.Metrics{FailedProposals: cluster.Count{Sample: 1}})(f)
			f.Members[1].Reachable, f.Members[1].Status, f.Members[1].Reads = false, nil, nil
		}, problem.GroupMetrics, none},
		"a proposal failed":          {metrics(cluster.Metrics{FailedProposals: cluster.Count{Sample: 1}}), problem.GroupMetrics, problem.Warning},
		"4 slow applies in a second": {metrics(cluster.Metrics{SampleSeconds: 1, SlowApplies: cluster.Count{Sample: 4}}), problem.GroupMetrics, none},
		"5 slow applies in a second": {metrics(cluster.Metrics{SampleSeconds: 1, SlowApplies: cluster.Count{Sample: 5}}), problem.GroupMetrics, problem.Info},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			facts := factstest.Sound()
			tc.change(&facts)
			got := none
			for _, p := range Judge(facts, cluster.Options{}).Problems {
				if p.Group == tc.check && p.Member == "c" {
					got = p.Severity
				}
			}
			if got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

func TestTheCallersLimitsReplaceTheDefaults(t *testing.T) {
	t.Parallel()
	facts := factstest.Sound()
	facts.Members[0].Certs = []cluster.Certificate{{Use: "server", NotAfter: factstest.Noon().Add(40 * cluster.Day)}}
	facts.Members[0].Metrics = &cluster.Metrics{WALFsync: p99(0.002, 5), BackendCommit: p99(0.002, 5)}
	facts.Members[0].Status.Index = 110
	strict := cluster.Limits{
		Latency: time.Millisecond, Lag: 10, QuotaWarning: 0.001, Fragmentation: 0.1, FragmentedSize: 1,
		CertExpiry: 50 * cluster.Day, Fsync: time.Millisecond, Commit: time.Millisecond, SampleCount: 5,
	}
	found := map[problem.Group]int{}
	for _, p := range Judge(facts, cluster.Options{Limits: strict}).Problems {
		if p.Member == "a" {
			found[p.Group]++
		}
	}
	for check, want := range map[problem.Group]int{problem.GroupReads: 1, problem.GroupLag: 1, problem.GroupQuota: 1, problem.GroupSpace: 1, problem.GroupCerts: 1, problem.GroupMetrics: 2} {
		if found[check] != want {
			t.Errorf("%s: %d problems, want %d", check, found[check], want)
		}
	}
	strict.QuotaCritical = 0.001
	if got := Judge(facts, cluster.Options{Limits: strict}).Verdict; got != Unhealthy {
		t.Errorf("a quota above the caller's critical limit: %s", got)
	}
}

// Tests the first and the last affected release of each bug.
func TestReleasesThatLoseData(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]string{
		"3.3.27": "", "3.4.0": "3.4.22", "3.4.21": "3.4.22", "3.4.22": "", "3.4.99": "",
		"3.5.0": "3.5.35", "3.5.2": "3.5.35", "3.5.3": "3.5.35", "3.5.5": "3.5.35", "3.5.6": "", "3.6.0": "", "3.7.3": "",
	} {
		why, fixed := knownBad(semver.New(version))
		if fixed != want || (why == "") != (want == "") {
			t.Errorf("%s: got %q, fixed in %q; want %q", version, why, fixed, want)
		}
	}
	crash, _ := knownBad(semver.New("3.5.2"))
	if later, _ := knownBad(semver.New("3.5.3")); !strings.Contains(crash, "#13766") || strings.Contains(later, "#13766") {
		t.Errorf("the crash under load is fixed in 3.5.3: got %q and %q", crash, later)
	}
}

func TestAnEnabledDowngradeIsShown(t *testing.T) {
	members := factstest.Sound().Members
	members[1].Status.DowngradeTarget = "3.6.0"
	for _, p := range Judge(cluster.Facts{Members: members}, cluster.Options{}).Problems {
		if p.Group == problem.GroupVersion && p.Severity == problem.Info && strings.Contains(p.Evidence, "downgrade to 3.6.0") && strings.Contains(p.Advice.String(), "downgrade cancel") {
			return
		}
	}
	t.Error("no problem reports the downgrade")
}
