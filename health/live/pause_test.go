package live_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/live"
)

// The requests of a long time would otherwise be divided by a few milliseconds.
func TestASlowMeasurementIsFollowedByAPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		refuse := func(context.Context, string) (ask.Client, error) { return nil, errors.New("refused") }
		m := &live.Monitor{Access: ask.Access{Dial: refuse}, Endpoints: []string{"a:2379"}}
		began, enough, got := time.Now(), errors.New("enough"), []time.Duration(nil)
		err := m.Run(t.Context(), 2*time.Second, func(*live.Tick) error {
			got = append(got, time.Since(began))
			switch len(got) {
			case 2:
				time.Sleep(5 * time.Second)
			case 3:
				return enough
			}
			return nil
		})
		if want := []time.Duration{0, 2 * time.Second, 8 * time.Second}; !errors.Is(err, enough) || !slices.Equal(got, want) {
			t.Errorf("measured after %v, %v; want %v", got, err, want)
		}
	})
}
