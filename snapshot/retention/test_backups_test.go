package retention_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

// The twin of each repository has had no test run.
func TestTheBackupOfATestRunChangesNoDecision(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 3, 15, 12, 30, 0, 0, time.UTC)
	const ofTests = "47h 23h 100m 20m 10m"
	kept := func(p retention.Policy, ages string) (ordinary, tests []string) {
		all := repositorytest.Backups(t, now, ages)
		isTest := func(name string) bool { return slices.Contains(strings.Fields(ofTests), name) }
		for _, b := range all {
			if isTest(b.Name) {
				b.Labels = map[string]string{timeline.TestLabel: "true"}
			}
		}
		for _, d := range p.Split(all, now) {
			switch {
			case d.Keep && isTest(d.Backup.Name):
				tests = append(tests, d.Backup.Name)
			case d.Keep:
				ordinary = append(ordinary, d.Backup.Name)
			}
		}
		return ordinary, tests
	}
	for _, p := range []retention.Policy{{Last: 1}, {Last: 3}, {Hourly: 2}, {Daily: 3}, {Yearly: 1}, {Within: time.Minute}, {Within: 30 * time.Hour, MaxSize: 350}, {MaxSize: 250}} {
		want, _ := kept(p, "72h 48h 24h 2h 1h")
		got, tests := kept(p, "72h 48h 47h 24h 23h 2h 100m 1h 20m 10m")
		if !slices.Equal(got, want) || !slices.Equal(tests, []string{"10m"}) {
			t.Errorf("%+v keeps %q and the test backups %q, want %q and the newest one", p, got, tests, want)
		}
	}
	if _, tests := kept(retention.Policy{Within: time.Hour}, "23h 2h 20m 10m"); !slices.Equal(tests, []string{"20m", "10m"}) {
		t.Errorf("--keep-within 1h keeps the test backups %q", tests)
	}
}
