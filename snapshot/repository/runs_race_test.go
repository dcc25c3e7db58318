package repository

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/sweepers"
)

// A run that is just beginning does not count as dead.
func TestABeginningRunDoesNotCountAsDead(t *testing.T) {
	runs := Runs{Dir: filepath.Join(t.TempDir(), "runs")}
	sweepers.Beside(t, sweepers.Load{Starters: 2, Sweepers: 1, Starts: 60}, func(i int) error {
		r, err := runs.Start(fmt.Sprintf("%08x", i), RunFile{Repository: "r/"})
		r.End()
		return err
	}, func() error {
		ended, _ := runs.Read("r/")
		for id, d := range ended {
			d.Run.Abandon()
			return fmt.Errorf("run %s is running, but counts as dead", id)
		}
		return nil
	})
}
