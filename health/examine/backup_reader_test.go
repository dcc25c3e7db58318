package examine

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// The role takes half a second, on a simulated clock.
func TestTheRoleOfANodeIsUsedButNeverAwaited(t *testing.T) {
	t.Parallel()
	for sample, want := range map[time.Duration]error{0: errNoCredentials, time.Second: nil} {
		synctest.Test(t, func(t *testing.T) {
			e := &evidence{Examiner: &Examiner{Node: distro.Node{LocalURL: "http://127.0.0.1:1"}, Now: time.Now}}
			e.OpenBackups = func(_ context.Context, withRole bool) (store.Store, error) {
				if !withRole {
					return nil, store.ErrConfig
				}
				time.Sleep(time.Second / 2)
				return nil, nil
			}
			backups := e.newBackupReader(t.Context())
			pending := compareInBackground(backups, cluster.Options{}, func() (comparison, error) {
				_, err := backups.open()
				return comparison{}, err
			})
			time.Sleep(sample)
			start := time.Now()
			if _, err := pending.await(t.Context()); !errors.Is(err, want) || time.Since(start) > 0 {
				t.Errorf("after a sample of %s: got %v in %s, want %v at once", sample, err, time.Since(start), want)
			}
			<-pending.done
		})
	}
}
