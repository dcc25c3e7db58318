package retention_test

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

// days are the ages of backups over some months.
const days = "2400h 1200h 720h 480h 240h 170h 120h 72h 49h 48h 25h 24h 2h 1h"

// policyCase applies a policy to backups, see repositorytest.Backups.
type policyCase struct {
	policy retention.Policy
	all    string
	want   string
}

func (tc policyCase) check(t *testing.T) {
	now := time.Date(2026, 3, 15, 12, 30, 0, 0, time.UTC) // a Sunday
	var kept []string
	for _, d := range tc.policy.Split(repositorytest.Backups(t, now, tc.all), now) {
		if len(d.Reasons) == 0 {
			t.Errorf("%s has no reason", d.Backup.Name)
		}
		if d.Keep {
			kept = append(kept, d.Backup.Name)
		}
	}
	if got := strings.Join(kept, " "); got != tc.want {
		t.Errorf("kept %s, want %s", got, tc.want)
	}
}

// Each rule keeps the newest backups of its periods.
func TestWhatEachRuleKeeps(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]policyCase{
		"last":                                 {retention.Policy{Last: 3}, days, "24h 2h 1h"},
		"last more than there are":             {retention.Policy{Last: 99}, "2h 1h", "2h 1h"},
		"hourly takes the newest of each hour": {retention.Policy{Hourly: 2}, "70m 65m 20m 10m", "65m 10m"},
		"daily takes the newest of each day":   {retention.Policy{Daily: 3}, days, "48h 24h 1h"},
		"weekly":                               {retention.Policy{Weekly: 3}, days, "480h 170h 1h"},
		"monthly":                              {retention.Policy{Monthly: 3}, days, "1200h 480h 1h"},
		"yearly":                               {retention.Policy{Yearly: 3}, days, "2400h 1h"},
		"rules add up":                         {retention.Policy{Last: 2, Yearly: 2}, days, "2400h 2h 1h"},
		"within":                               {retention.Policy{Within: 30 * time.Hour}, days, "25h 24h 2h 1h"},
		"not what is just as old":              {retention.Policy{Within: 24 * time.Hour}, days, "2h 1h"},
		"the newest backup is always kept":     {retention.Policy{Within: time.Minute}, days, "1h"},
		"size alone keeps what fits":           {retention.Policy{MaxSize: 350}, days, "24h 2h 1h"},
		"size limits the rules":                {retention.Policy{Last: 5, MaxSize: 200}, days, "2h 1h"},
		"a size below one backup deletes nothing":        {retention.Policy{MaxSize: 50}, "3h 2h 1h", "3h 2h 1h"},
		"but the other rules still apply":                {retention.Policy{Last: 2, MaxSize: 50}, "3h 2h 1h", "2h 1h"},
		"size never deletes the newest backup":           {retention.Policy{MaxSize: 100}, days, "1h"},
		"members are counted together (k3s-io/k3s#9866)": {retention.Policy{Last: 2}, "4h@a 3h@b 2h@a 1h@a", "2h@a 1h@a"},
		"or separately with ByMember (k3s-io/k3s#9866)":  {retention.Policy{Last: 1, ByMember: true}, "4h@a 3h@b 2h@a 1h@a", "3h@b 1h@a"},
		"none": {retention.Policy{Last: 1}, "", ""},
		"the highest revision is kept despite an old time":    {retention.Policy{Last: 2}, "900h#9 3h#1 2h#2 1h#3", "900h#9 2h#2 1h#3"},
		"a later backup with the same revision is the newest": {retention.Policy{MaxSize: 100}, "3h#5 2h#5", "2h#5"},
		"size alone, grouped by member":                       {retention.Policy{MaxSize: 200, ByMember: true}, "3h@a 2h@b 1h@a", "2h@b 1h@a"},
		"a clock that is slightly ahead is right":             {retention.Policy{Last: 1}, "-1m -2m", "-2m"},
		"the highest revision is kept despite the size":       {retention.Policy{MaxSize: 100}, "900h#9 3h#1 2h#2 1h#3", "900h#9 1h#3"},
	} {
		t.Run(name, tc.check)
	}
}

// Unreliable backups, and those from the future, never displace another one.
func TestWhichBackupsARuleCounts(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]policyCase{
		"backups without quorum do not count":                    {retention.Policy{Last: 2}, "5h 4h 3h! 2h 1h!", "4h 2h 1h!"},
		"without a good backup all are kept":                     {retention.Policy{Last: 1}, "3h! 2h! 1h!", "3h! 2h! 1h!"},
		"backups from the future do not count":                   {retention.Policy{Last: 1}, "3h 2h 1h -90h", "1h -90h"},
		"and do not replace the newest backup":                   {retention.Policy{MaxSize: 100}, "3h 2h 1h -90h", "1h -90h"},
		"an unexamined backup does not displace an examined one": {retention.Policy{Last: 2}, "5h+ 4h+ 3h 2h", "5h+ 4h+ 3h 2h"},
		"nor with a daily rule":                                  {retention.Policy{Daily: 2}, "73h+ 49h+ 25h 1h", "73h+ 49h+ 25h 1h"},
		"an examined backup displaces another":                   {retention.Policy{Last: 1}, "5h 4h+ 3h 2h+", "2h+"},
		"without examined backups the age decides":               {retention.Policy{Last: 1}, "3h 2h 1h", "1h"},
		"the newest verified backup is kept":                     {retention.Policy{Last: 1}, "5h= 4h= 3h+ 2h+ 1h", "4h= 2h+ 1h"},
		"despite the maximum size":                               {retention.Policy{MaxSize: 100}, "5h= 4h= 3h+ 2h+ 1h", "4h= 2h+ 1h"},
		"backups without quorum do not count for size":           {retention.Policy{MaxSize: 200}, "4h+ 3h+ 2h+ 1h!", "3h+ 2h+ 1h!"},
		"nor do unexamined ones":                                 {retention.Policy{MaxSize: 200}, "5h+ 4h+ 3h+ 2h 1h", "4h+ 3h+ 2h 1h"},
		"a verified one from the future protects no other":       {retention.Policy{MaxSize: 100}, "3h= 2h= 1h -90h=", "2h= 1h -90h="},
		"the newest one is kept beside unreliable newer ones":    {retention.Policy{MaxSize: 100}, "3h 2h 1h! -90h", "2h 1h! -90h"},
		"an unreliable newer backup takes no room":               {retention.Policy{MaxSize: 200}, "4h 3h 2h 1h!", "3h 2h 1h!"},
		"nor does an unreliable older one":                       {retention.Policy{MaxSize: 200}, "3h 2h! 1h", "3h 2h! 1h"},
	} {
		t.Run(name, tc.check)
	}
}

func TestAPolicyWithoutARuleIsRefused(t *testing.T) {
	t.Parallel()
	for name, p := range map[string]retention.Policy{"empty": {}, "grouping alone": {ByMember: true}, "negative": {Last: -1}} {
		if p.Validate() == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
