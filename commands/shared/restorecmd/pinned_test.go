package restorecmd_test

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/restorecmd"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

func TestAPinnedSourceKeepsItsData(t *testing.T) {
	t.Parallel()
	s, dir := clitest.NewSession(t), t.TempDir()
	store := func(value string) {
		s.Put("key", value)
		for _, line := range []string{"archive DIR/repo/ --once", "save DIR/file.db --overwrite"} {
			if got := s.Run(strings.Fields("snapshot " + strings.ReplaceAll(line, "DIR", dir))...); got.Code != 0 {
				t.Fatalf("%+v", got)
			}
		}
	}
	a := app.New("etcdkit", cli.Native, &cli.Env{Out: io.Discard, Err: io.Discard, Now: time.Now})
	a.Global.File = &settings.File{}
	var f restorecmd.Flags
	f.Bind(&cobra.Command{})
	pin := func(text string) *restorecmd.Pinned {
		p, err := f.Pin(t.Context(), a, dir+text)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	store("first")
	latest := pin("/repo/latest")
	store("second")
	base, end, file := pin("/repo/"+latest.Backup), pin("/repo/@end"), pin("/file.db")
	if base.Highest != end.Revision {
		t.Errorf("the highest revision is %d, but the change log ends at %d", base.Highest, end.Revision)
	}
	store("third")
	s.Run("snapshot", "save", dir+"/repo/")
	for want, p := range map[string]*restorecmd.Pinned{"first": latest, "second": end} {
		var checked int64
		err := f.Inspect(t.Context(), a, p, func(r *restore.Restored, _ *keyspace.File) error {
			checked = r.Revision
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		r, err := f.Restore(t.Context(), a, p, snapshottest.Single(t.TempDir()))
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Run("db", "get", r.DataDir, "key"); strings.TrimSpace(got.Out) != want || r.Revision != checked {
			t.Errorf("%s: got %+v at revision %d, want %s at %d", p.Source, got, r.Revision, want, checked)
		}
	}
	if err := f.Inspect(t.Context(), a, file, nil); !errors.Is(err, cli.ErrGuard) {
		t.Errorf("an overwritten file: got %v, want a refusal", err)
	}
}
