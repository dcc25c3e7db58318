package verify_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/gendb"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

// The test looks at the sockets of this process, so it does not run in parallel.
func TestADrillListensOnNoPort(t *testing.T) {
	need.FirstTier(t)
	path := filepath.Join(t.TempDir(), "backup.db")
	if err := gendb.Write(t.Context(), path, gendb.Options{Keys: 10, ValueBytes: 100}); err != nil {
		t.Fatal(err)
	}
	lookAndTell := func() time.Time { // a drill times each step, also those of its running server
		if addresses := porttest.Listening(t, os.Getpid()); addresses != nil {
			t.Errorf("the drill listens at %s", addresses)
		}
		return time.Now()
	}
	got, err := verify.File(t.Context(), path, verify.Options{Level: repository.LevelRestored, Scratch: t.TempDir(), Progress: progress.Discard, Now: lookAndTell})
	if err != nil || got.Level != repository.LevelRestored {
		t.Errorf("got %+v, %v; want a drill that has passed", got, err)
	}
}
