package retention_test

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

// Users read these reasons in the output of prune, to check a policy before they
// trust it.
func TestEachDecisionHasItsReasons(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 3, 15, 12, 30, 0, 0, time.UTC)
	for name, tc := range map[string]struct {
		policy    retention.Policy
		all, want string
	}{
		"a rule":                       {retention.Policy{Last: 2}, "3h 2h 1h", "not kept by any rule; last 2 of 2; last 1 of 2, newest good backup"},
		"a time":                       {retention.Policy{Within: 2 * time.Hour}, "2h 1h", "not kept by any rule; within 2 h, newest good backup"},
		"a size":                       {retention.Policy{MaxSize: 200}, "3h 2h 1h", "exceeds --max-size together with the newer backups; within --max-size; newest good backup"},
		"an examined one stays beside": {retention.Policy{Last: 1}, "3h+ 2h 1h", "last 1 of 1 (checked content), newest backup with checked content; not kept by any rule; last 1 of 1, newest good backup"},
		"a verified one stays":         {retention.Policy{Within: time.Minute}, "3h= 2h+ 1h+", "newest verified backup; not kept by any rule; newest good backup"},
		"a stamp in the future":        {retention.Policy{Last: 1}, "1h -90h", "last 1 of 1, newest good backup; its time is in the future, so a clock is wrong"},
		"the same, with a time":        {retention.Policy{Within: 2 * time.Hour}, "1h -90h", "within 2 h, newest good backup; its time is in the future, so a clock is wrong"},
		"two examined ones":            {retention.Policy{Last: 1}, "2h+ 1h+", "not kept by any rule; last 1 of 1, newest good backup"},
		"a rule, within a size":        {retention.Policy{Last: 1, MaxSize: 200}, "4h 3h 2h 1h", "not kept by any rule; not kept by any rule; not kept by any rule; last 1 of 1, newest good backup"},
		"none with quorum is younger":  {retention.Policy{Last: 1}, "2h 1h!", "last 1 of 1, newest good backup; taken without quorum but newer than the newest good backup"},
		"one without quorum is older":  {retention.Policy{Last: 3}, "2h! 1h", "taken without quorum, so no rule counts it; last 1 of 3, newest good backup"},
		"clock and revision disagree":  {retention.Policy{Last: 1}, "900h#9 1h#3", "newest good backup; last 1 of 1, good backup with the latest time"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var reasons []string
			for _, d := range tc.policy.Split(repositorytest.Backups(t, now, tc.all), now) {
				reasons = append(reasons, strings.Join(d.Reasons, ", "))
			}
			if got := strings.Join(reasons, "; "); got != tc.want {
				t.Errorf("got\n%s\nwant\n%s", got, tc.want)
			}
		})
	}
}

func TestNoRuleIsNegative(t *testing.T) {
	t.Parallel()
	for name, p := range map[string]retention.Policy{
		"last": {Last: -1}, "hourly": {Hourly: -1}, "daily": {Daily: -1}, "weekly": {Weekly: -1}, "monthly": {Monthly: -1},
		"yearly": {Yearly: -1}, "within": {Within: -1}, "size": {MaxSize: -1}, "beside another rule": {Last: 3, Daily: -1},
	} {
		if p.Validate() == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if err := (retention.Policy{MaxSize: 1, ByMember: true}).Validate(); err != nil {
		t.Errorf("a single rule: %v", err)
	}
}

func TestAKeptBackupIsCalledDamaged(t *testing.T) {
	t.Parallel()
	now := time.Now()
	all := repositorytest.Backups(t, now, "3h 2h= 1h")
	all[1].Verified.Result, all[2].Problem = repository.ResultBad, repository.MissingData
	decisions := retention.Policy{Last: 1}.Split(all, now)
	for i, want := range []string{"newest good backup", "DAMAGED", repository.MissingData} {
		if got := strings.Join(decisions[i].Reasons, ", "); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
