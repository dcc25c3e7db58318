package health

import (
	"strings"
	"testing"
	"time"

	"github.com/coreos/go-semver/semver"
)

// Tests each limit at its value and next to it. The documentation contains these numbers.
func TestLimitsOfJudgement(t *testing.T) {
	t.Parallel()
	status := func(change func(*Status)) func(*Facts) { return func(f *Facts) { change(f.Members[2].Status) } }
	reads := func(median float64) func(*Facts) {
		return func(f *Facts) { f.Members[2].Reads = &Reads{Count: 5, MedianSeconds: median} }
	}
	cert := func(left time.Duration) func(*Facts) {
		return func(f *Facts) { f.Members[2].Certs = []Certificate{{Use: "server", NotAfter: noon.Add(left)}} }
	}
	metrics := func(m Metrics) func(*Facts) {
		return func(f *Facts) {
			for _, t := range []**Timing{&m.WALFsync, &m.BackendCommit} {
				if *t == nil {
					*t = p99(0, 0)
				}
			}
			f.Members[2].Metrics = &m
		}
	}
	quota := func(size int64) func(*Facts) {
		return status(func(s *Status) { s.SizeBytes, s.InUseBytes, s.QuotaBytes = size, size, 1000 })
	}
	ahead := func(others uint64) func(*Facts) {
		return func(f *Facts) {
			for i := range 2 {
				f.Members[i].Status.Index, f.Members[i].Status.Applied = others, others
			}
		}
	}
	const none = Severity("")
	for name, tc := range map[string]struct {
		change func(*Facts)
		check  Kind
		want   Severity
	}{
		"reads of 100 ms":             {reads(0.1), KindReads, none},
		"slower reads":                {reads(0.101), KindReads, Warning},
		"999 entries not applied":     {status(func(s *Status) { s.Index = 1099 }), KindLag, none},
		"1,000 entries not applied":   {status(func(s *Status) { s.Index = 1100 }), KindLag, Warning},
		"4,999 entries not applied":   {status(func(s *Status) { s.Index = 5099 }), KindLag, Warning},
		"5,000 entries not applied":   {status(func(s *Status) { s.Index = 5100 }), KindLag, Critical},
		"4,999 entries behind others": {ahead(5099), KindLag, none},
		"5,000 entries behind others": {ahead(5100), KindLag, Warning},
		"79.9% of the quota":          {quota(799), KindQuota, none},
		"80% of the quota":            {quota(800), KindQuota, Warning},
		"94.9% of the quota":          {quota(949), KindQuota, Warning},
		"95% of the quota":            {quota(950), KindQuota, Critical},
		"half of 200 MiB unused":      {status(func(s *Status) { s.SizeBytes, s.InUseBytes = 200<<20, 100<<20 }), KindSpace, Warning},
		"less than 100 MiB unused":    {status(func(s *Status) { s.SizeBytes, s.InUseBytes = 200<<20-2, 100<<20-1 }), KindSpace, none},
		"less than half unused":       {status(func(s *Status) { s.SizeBytes, s.InUseBytes = 300<<20, 151<<20 }), KindSpace, none},
		"certificate valid for 30 d":  {cert(30 * 24 * time.Hour), KindCerts, none},
		"certificate valid for less":  {cert(30*24*time.Hour - time.Second), KindCerts, Warning},
		"certificate valid for 1 s":   {cert(time.Second), KindCerts, Warning},
		"certificate expires now":     {cert(0), KindCerts, Critical},
		"fsync in 10 ms":              {metrics(Metrics{WALFsync: p99(0.010, 50)}), KindMetrics, none},
		"a slower fsync":              {metrics(Metrics{WALFsync: p99(0.011, 50)}), KindMetrics, Warning},
		"a slower fsync, 49 events":   {metrics(Metrics{WALFsync: p99(0.011, 49)}), KindMetrics, none},
		"a commit in 25 ms":           {metrics(Metrics{BackendCommit: p99(0.025, 50)}), KindMetrics, none},
		"a slower commit":             {metrics(Metrics{BackendCommit: p99(0.026, 50)}), KindMetrics, Warning},
		"no failures":                 {metrics(Metrics{}), KindMetrics, none},
		"proposals fail while a voter is down": {func(f *Facts) {
			metrics(Metrics{FailedProposals: Count{Sample: 1}})(f)
			f.Members[1].Reachable, f.Members[1].Status, f.Members[1].Reads = false, nil, nil
		}, KindMetrics, none},
		"a proposal failed":          {metrics(Metrics{FailedProposals: Count{Sample: 1}}), KindMetrics, Warning},
		"4 slow applies in a second": {metrics(Metrics{SampleSeconds: 1, SlowApplies: Count{Sample: 4}}), KindMetrics, none},
		"5 slow applies in a second": {metrics(Metrics{SampleSeconds: 1, SlowApplies: Count{Sample: 5}}), KindMetrics, Info},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			facts := sound()
			tc.change(&facts)
			got := none
			for _, p := range Judge(facts, Options{}).Problems {
				if p.Check == tc.check && p.Member == "c" {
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
	facts := sound()
	facts.Members[0].Certs = []Certificate{{Use: "server", NotAfter: noon.Add(40 * day)}}
	facts.Members[0].Metrics = &Metrics{WALFsync: p99(0.002, 5), BackendCommit: p99(0.002, 5)}
	facts.Members[0].Status.Index = 110
	strict := Limits{
		Latency: time.Millisecond, Lag: 10, QuotaWarning: 0.001, Fragmentation: 0.1, FragmentedSize: 1,
		CertExpiry: 50 * day, Fsync: time.Millisecond, Commit: time.Millisecond, SampleCount: 5,
	}
	found := map[Kind]int{}
	for _, p := range Judge(facts, Options{Limits: strict}).Problems {
		if p.Member == "a" {
			found[p.Check]++
		}
	}
	for check, want := range map[Kind]int{KindReads: 1, KindLag: 1, KindQuota: 1, KindSpace: 1, KindCerts: 1, KindMetrics: 2} {
		if found[check] != want {
			t.Errorf("%s: %d problems, want %d", check, found[check], want)
		}
	}
	strict.QuotaCritical = 0.001
	if got := Judge(facts, Options{Limits: strict}).Verdict; got != Unhealthy {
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
	members := sound().Members
	members[1].Status.DowngradeTarget = "3.6.0"
	for _, p := range Judge(Facts{Members: members}, Options{}).Problems {
		if p.Check == KindVersion && p.Severity == Info && strings.Contains(p.Evidence, "downgrade to 3.6.0") && strings.Contains(p.Advice.String(), "downgrade cancel") {
			return
		}
	}
	t.Error("no problem reports the downgrade")
}
