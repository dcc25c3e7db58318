package snapshot

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

func TestTheExampleOfRetentionIsRealOutput(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/retention.md")
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		const location = "s3://backups/etcd/"
		repo := exampleRepository(t)
		found, listErr := repository.ReadContents(t.Context(), repo, "")
		words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
		check := func(command string, r output.Result, warnings ...string) {
			var out strings.Builder
			a := app.New("etcdkit", cli.Native, &cli.Env{Out: &out, Err: &out, OutTTY: true, Width: 100, Environ: []string{"NO_COLOR=1"}})
			a.Format = output.Simple
			for _, warning := range warnings {
				a.Warn("%s", warning)
			}
			err := a.Print(r)
			want := "$ etcdkit snapshot " + command + "\n" + out.String() + "```"
			for _, b := range found.Backups { // the machine can be in any time zone
				want = strings.ReplaceAll(want, output.Time(b.CreatedAt), b.CreatedAt.UTC().Format(output.TimeLayout))
			}
			if err != nil || !strings.Contains(words(string(page)), words(want)) {
				t.Errorf("%v; the page lacks\n%s", err, want)
			}
		}
		pruned, err := retention.Prune(t.Context(), repo, retention.PruneOptions{Within: 48 * time.Hour, Weekly: 2, DryRun: true, Now: time.Now})
		if err := cmp.Or(listErr, err); err != nil {
			t.Fatal(err)
		}
		check("list "+location, listResult(found, findExemptions(t.Context(), repo, found, "", time.Now()), nil, location, time.Now()), found.VanishedWarnings(location, time.Now())...)
		check("prune "+location+" --keep-within 2d --keep-weekly 2 --dry-run", prunedResult(pruned))
	})
}

// exampleRepository has a backup for each night from a Friday on. All keys are deleted on Monday.
func exampleRepository(t *testing.T) *repositorytest.Memory {
	repo := repositorytest.New()
	for i, host := range []string{"cp2", "cp1", "cp1", "cp1", "cp1", "cp1", "cp1"} {
		time.Sleep(time.Until(time.Date(2026, 3, 6+i, 2, 0, 0, 0, time.UTC)))
		repo.Add(t, 0, func(m *repository.Manifest) {
			m.Name = repository.BaseName(m.CreatedAt, 1, fmt.Sprintf("%.4x", sha256.Sum256([]byte(m.Name))))
			m.Recipients = []string{"age1"}
			m.Data, m.Revision, m.SnapshotBytes, m.StoredBytes = m.Name+".db.zst.age", int64(4200+731*i), 6<<20, 1<<20
			m.Writer, m.Files = repository.Writer{Host: host, Context: "prod"}, &repository.Files{StoredBytes: 1}
			repo.Objects[m.FilesKey()] = []byte{0}
			m.Fingerprint = &repository.Fingerprint{Keys: []string{"2 2 1 a -"}}
			if i > 3 {
				m.Fingerprint.Keys = []string{"7000 7000 1 b -"}
			}
		})
	}
	time.Sleep(7 * time.Hour)
	return repo
}
