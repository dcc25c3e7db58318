package ask

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
)

func TestReadsCoverTheSample(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		opts        cluster.Options
		each, takes time.Duration
		want        int
	}{
		"by default":     {cluster.Options{Sample: time.Minute}, 0, 0, cluster.DefaultReads},
		"a short sample": {cluster.Options{Sample: time.Second, SpreadReads: true}, 0, time.Second, cluster.DefaultReads},
		"a long sample":  {cluster.Options{Sample: time.Minute, SpreadReads: true}, time.Millisecond, time.Minute, 120},
		"slow reads":     {cluster.Options{Sample: time.Minute, SpreadReads: true}, 2 * time.Second, time.Minute, 30},
	} {
		synctest.Test(t, func(t *testing.T) {
			start, got := time.Now(), 0
			for range readTurns(t.Context(), tc.opts) {
				time.Sleep(tc.each)
				got++
			}
			if got != tc.want || time.Since(start) != tc.takes {
				t.Errorf("%s: %d reads in %s, want %d in %s", name, got, time.Since(start), tc.want, tc.takes)
			}
		})
	}
}
