package retention

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

func TestPlanRoom(t *testing.T) {
	t.Parallel()
	const size, week = 100 << 10, 7 * 24 * time.Hour
	for name, tc := range map[string]struct {
		policy       Policy
		silence      time.Duration
		spare        int64
		rules, prune string
	}{
		"the backups fill the disk":     {policy: Policy{Hourly: 48}, spare: size / 2, rules: "--max-size 825KiB", prune: "--max-size 825KiB"},
		"a smaller limit stays":         {policy: Policy{Hourly: 48, MaxSize: 500 << 10}, spare: size / 2},
		"a week of refusals":            {policy: Policy{Hourly: 48}, silence: week, spare: size / 2, rules: "--max-size 825KiB", prune: "--max-size 700KiB --force"},
		"the next save would prune":     {policy: Policy{Hourly: 3}, silence: week, spare: size / 2, rules: "--max-size 825KiB", prune: "--keep-hourly 2 --max-size 700KiB --force"},
		"something else fills the disk": {policy: Policy{Hourly: 48}, spare: -9 * size, rules: "none"},
	} {
		repo := repositorytest.New()
		for i := range 10 {
			repo.Add(t, tc.silence+time.Duration(10-i)*time.Hour, func(m *repository.Manifest) { m.StoredBytes = size })
		}
		refusal := &freespace.ReserveError{Free: freespace.ReserveBytes + tc.spare, Need: size}
		room := PlanRoom(t.Context(), repo, PruneOptions{Policy: tc.policy, Now: time.Now}, refusal)
		if room == nil {
			room = &Room{Rules: []string{"none"}}
		}
		if strings.Join(room.Rules, " ") != tc.rules || strings.Join(room.Changed, " ") != tc.prune {
			t.Errorf("%s: got %+v", name, room)
		}
	}
}

func TestPolicyBytes(t *testing.T) {
	t.Parallel()
	usual := Policy{Within: 24 * time.Hour, Hourly: 48, Daily: 14, Weekly: 8}
	for _, tc := range []struct {
		policy   Policy
		interval time.Duration
		want     int64
	}{
		{usual, time.Hour, 670},
		{usual, 24 * time.Hour, 510},
		{Policy{Last: 3}, time.Hour, 40},
		{Policy{Hourly: 48, MaxSize: 100}, time.Hour, 110},
		{Policy{MaxSize: 100}, time.Hour, 110},
		{Policy{}, time.Hour, 0},
	} {
		if got := tc.policy.Bytes(10, tc.interval); got != tc.want {
			t.Errorf("%+v every %s: got %d, want %d", tc.policy, tc.interval, got, tc.want)
		}
	}
}
