package lastsave_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/lastsave"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// The files are in the second state directory, as those of a service are for a shell.
func TestEachRecordOfAnEarlierReleaseCountsUntilTheNextSaveThere(t *testing.T) {
	t.Parallel()
	at := lastsave.Place{Location: "s3://b/p/", Server: "https://s3.example.com"}
	for name, files := range map[string]map[string]string{
		"repository": {"destinations/at-6b7f2ac6e1287056/c1": "encrypted"},
		"cluster":    {"destinations/c1": at.Location, "destinations/c1.server": at.Server, "destinations/c1.encrypted": ""},
		"job":        {"jobs/backup.tested": `{"facts":{"no-create":"true","location of the repository":"s3:/b/p"}}`, "jobs/backup.encrypted": ""},
	} {
		r := lastsave.Record{t.TempDir(), t.TempDir()}
		for file, content := range files {
			file = filepath.Join(r[1], file)
			if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		r[1:].NoteSave(lastsave.Place{Location: "/other/"}, &repository.Manifest{ClusterID: "c1"}, false)
		r.NoteSave(at, &repository.Manifest{ClusterID: "c2"}, false)
		if got := r.Of(at, "c1"); got != repository.Encrypted {
			t.Errorf("record of the %s, after other saves: got %q, want encrypted", name, got)
		}
		r.NoteSave(at, &repository.Manifest{ClusterID: "c1"}, false)
		if got := r.Of(at, "c1"); got != repository.ClearText {
			t.Errorf("record of the %s, after a save there: got %q, want clear text", name, got)
		}
	}
}
