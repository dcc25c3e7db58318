package snapshot_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestASaveAfterAPauseSucceedsAndPrunesLater(t *testing.T) {
	t.Parallel()
	endpoint, repo := clitest.NewSession(t).Endpoint, t.TempDir()+"/"
	run := func(behind time.Duration, line string, wantCode int, text string, backups int) {
		t.Helper()
		var out clitest.LockedBuffer
		args := strings.Fields("etcdkit snapshot " + line + " " + repo + " --endpoints " + endpoint)
		env := clitest.NewEnv(t, args, &out, &out)
		env.Now = func() time.Time { return time.Now().Add(-behind) }
		code := commands.Main(t.Context(), args, env)
		if n := len(must(filepath.Glob(repo + "*/*.db"))(t)); code != wantCode || !strings.Contains(out.String(), text) || n != backups {
			t.Fatalf("%s: exit code %d and %d backups, want %d, %d and %q\n%s", line, code, n, wantCode, backups, text, out.String())
		}
	}
	for i := range 4 {
		run(time.Duration(75-i)*time.Hour, "save", 0, "", i+1)
	}
	run(0, "prune --keep-last 2", 5, "the time is uncertain", 4)
	run(0, "save --keep-last 2", 0, "pruning is postponed", 5)
	run(time.Hour, "save --keep-last 2", 1, "the clock of the store", 6)
	run(0, "save --keep-last 1", 0, "Pruned", 1)
}
