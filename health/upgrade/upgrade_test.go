package upgrade

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
)

// threeOf returns three members of this version that are alive.
func threeOf(version, storage string) []cluster.Member {
	var all []cluster.Member
	for i, name := range []string{"m1", "m2", "m3"} {
		all = append(all, cluster.Member{
			Name: name, ID: uint64(i + 1), IDHex: "000000000000000" + string(rune('1'+i)), Listed: true, Reachable: true, Reads: &cluster.Reads{Count: 1},
			Status: &cluster.Status{Version: version, StorageVersion: storage, LeaderID: 1},
		})
	}
	return all
}

func storedOf(members []cluster.Member) *StoredMembers {
	s := &StoredMembers{Source: "now.db"}
	for _, m := range members {
		s.Members = append(s.Members, StoredMember{ID: m.ID, Name: m.Name, Learner: m.Learner})
	}
	return s
}

// upgradeCase changes a cluster that is ready for an upgrade from 3.5.
type upgradeCase struct {
	to     string
	change func(*verdict.Report, *Evidence)
	want   string // part of the blocker's evidence, "" for ready, "-" for any
}

func (tc upgradeCase) check(t *testing.T) {
	members := threeOf("3.5.26", "")
	report := verdict.Report{Verdict: verdict.Healthy, Members: members}
	evidence := Evidence{Stored: storedOf(members), Backup: &BackupAge{Where: "@main", Name: "b", Age: time.Hour}}
	tc.change(&report, &evidence)
	err := Judge(&report, tc.to, evidence)
	ready := tc.want == ""
	if (err == nil) != ready || report.Upgrade.Ready != ready || (!ready && (!errors.Is(err, verdict.ErrUnhealthy) || report.Verdict != verdict.Unhealthy)) {
		t.Fatalf("got %v, %+v, %s; want ready %t", err, report.Upgrade, report.Verdict, ready)
	}
	found := tc.want == "" || tc.want == "-"
	if len(report.Problems) > 0 && !ready && tc.want != "-" && report.Problems[0].Severity != problem.Critical {
		t.Errorf("the first problem does not block the upgrade: %+v", report.Problems)
	}
	for _, p := range report.Problems {
		if p.Advice.String() == "" {
			t.Errorf("no next step for %q", p.Evidence)
		}
		found = found || (p.Severity == problem.Critical && strings.Contains(p.Evidence, tc.want))
	}
	if !found {
		t.Errorf("no blocker with %q: %+v", tc.want, report.Problems)
	}
}

func TestWhichVersionsMayBeUpgraded(t *testing.T) {
	for name, tc := range map[string]upgradeCase{
		"the oldest safe patch": {"3.6", func(*verdict.Report, *Evidence) {}, ""},
		"a newer patch":         {"3.6", func(r *verdict.Report, _ *Evidence) { r.Members[0].Status.Version = "3.5.35" }, ""},
		"an upgraded member":    {"3.6", func(r *verdict.Report, _ *Evidence) { r.Members[0].Status.Version = "3.6.16" }, ""},
		"an affected patch":     {"3.6", func(r *verdict.Report, _ *Evidence) { r.Members[2].Status.Version = "3.5.25" }, "#19557"},
		"a pre-release":         {"3.6", func(r *verdict.Report, _ *Evidence) { r.Members[2].Status.Version = "3.5.26-rc.0" }, "3.5.26-rc.0"},
		"one upgraded, one affected": {"3.6", func(r *verdict.Report, _ *Evidence) {
			r.Members[0].Status.Version, r.Members[2].Status.Version = "3.6.16", "3.5.25"
		}, "#19557"},
		"a minor too old":               {"3.6", func(r *verdict.Report, _ *Evidence) { r.Members[2].Status.Version = "3.4.30" }, "must start from 3.5"},
		"a minor too new":               {"3.6", func(r *verdict.Report, _ *Evidence) { r.Members[2].Status.Version = "3.7.0" }, "which is newer"},
		"two minors at once":            {"3.7", func(*verdict.Report, *Evidence) {}, "must start from 3.6"},
		"3.7 from 3.6.11":               {"3.7", func(r *verdict.Report, _ *Evidence) { r.Members = threeOf("3.6.11", "3.6.0") }, ""},
		"3.7 from 3.6.10":               {"3.7", func(r *verdict.Report, _ *Evidence) { r.Members = threeOf("3.6.10", "3.6.0") }, "rolling upgrade"},
		"3.7 before 3.6 is complete":    {"3.7", func(r *verdict.Report, _ *Evidence) { r.Members = threeOf("3.6.16", "3.5.0") }, "not complete"},
		"3.7 without a storage version": {"3.7", func(r *verdict.Report, _ *Evidence) { r.Members = threeOf("3.6.16", "") }, "not set"},
	} {
		t.Run(name, tc.check)
	}
}

// After an upgrade from an unsafe patch, or with other members in the database than in the list, removed members can return.
func TestWhatBlocksAnUpgrade(t *testing.T) {
	for name, tc := range map[string]upgradeCase{
		"a member without a status":     {"3.6", func(r *verdict.Report, _ *Evidence) { r.Members[1].Status = nil }, "does not answer"},
		"a learner":                     {"3.6", func(r *verdict.Report, e *Evidence) { r.Members[1].Learner = true; e.Stored = storedOf(r.Members) }, "still a learner"},
		"a downgrade":                   {"3.6", func(r *verdict.Report, _ *Evidence) { r.Members[1].Status.DowngradeTarget = "3.5.0" }, "downgrade to 3.5.0"},
		"a member that comes back":      {"3.6", func(_ *verdict.Report, e *Evidence) { e.Stored.Members = append(e.Stored.Members, StoredMember{ID: 9}) }, "would come back"},
		"a member that is not stored":   {"3.6", func(_ *verdict.Report, e *Evidence) { e.Stored.Members = e.Stored.Members[1:] }, "would be missing"},
		"a voter stored as a learner":   {"3.6", func(_ *verdict.Report, e *Evidence) { e.Stored.Members[1].Learner = true }, "learner=true, but the member list has learner=false"},
		"a member stored as removed":    {"3.6", func(_ *verdict.Report, e *Evidence) { e.Stored.Removed = []uint64{1} }, "as removed"},
		"a snapshot of another cluster": {"3.6", func(_ *verdict.Report, e *Evidence) { e.Stored.Members = []StoredMember{{ID: 77}} }, "no member of this cluster"},
		"no snapshot":                   {"3.6", func(_ *verdict.Report, e *Evidence) { e.Stored, e.Skipped = nil, "none" }, ""},
		"an old backup":                 {"3.6", func(_ *verdict.Report, e *Evidence) { e.Backup.Age = 25 * time.Hour }, "old: b"},
		"no backup":                     {"3.6", func(_ *verdict.Report, e *Evidence) { e.Backup = &BackupAge{Where: "@main"} }, "no good backup"},
		"a repository that fails":       {"3.6", func(_ *verdict.Report, e *Evidence) { e.Backup.Error = "refused" }, "refused"},
		"no repository":                 {"3.6", func(_ *verdict.Report, e *Evidence) { e.Backup = nil }, ""},
		"an unhealthy cluster":          {"3.6", func(r *verdict.Report, _ *Evidence) { r.Verdict = verdict.Unhealthy }, "-"},
	} {
		t.Run(name, tc.check)
	}
	if err := Judge(&verdict.Report{}, "4.0", Evidence{}); err == nil {
		t.Error("an unknown version is accepted")
	}
	report := verdict.Report{Verdict: verdict.Unknown, Members: threeOf("3.5.26", "")}
	if err := Judge(&report, "3.6", Evidence{}); !errors.Is(err, verdict.ErrUnknown) {
		t.Errorf("got %v, want ErrUnknown", err)
	}
}

func TestABackupBeforeAnUpgradeIsADayOldAtMost(t *testing.T) {
	t.Parallel()
	for age, ready := range map[time.Duration]bool{24 * time.Hour: true, 24*time.Hour + time.Second: false} {
		members := threeOf("3.5.26", "")
		report := verdict.Report{Verdict: verdict.Healthy, Members: members}
		evidence := Evidence{Stored: storedOf(members), Backup: &BackupAge{Where: "@main", Name: "b", Age: age}}
		if err := Judge(&report, "3.6", evidence); (err == nil) != ready {
			t.Errorf("%s old: got %v, want it ready: %t", age, err, ready)
		}
	}
}
