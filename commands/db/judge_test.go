package db_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

func TestEveryCommandAsksTheJudgeOfADirectory(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{WALBeside: true})
	m, endpoint := servers.Members[0], " --endpoints "+servers.Endpoints()[0]
	dir, walFlag := " "+m.DataDir, " --wal-dir "+m.WALDir
	info, rank, restore := "db info"+dir+walFlag, "db rank"+dir+walFlag, "snapshot restore"+dir+" --source-wal-dir "+m.WALDir
	older := filepath.Join(t.TempDir(), "older.db")
	for _, line := range []string{"put a 1", "snapshot save " + older, "put lost 2", "put c 3", "compaction 4 --physical --yes"} {
		expect(t, 0, line+endpoint)
	}
	expect(t, 4, info, "not compared with its WAL: a running etcd")
	m.Stop()

	t.Run("undamaged", func(t *testing.T) {
		out := expect(t, 4, info, "no damage was found") + expect(t, 0, rank) + expect(t, 0, restore+" --data-dir "+t.TempDir())
		if strings.Contains(out, "not compared") {
			t.Errorf("the directory was not judged:\n%s", out)
		}
	})

	snapshottest.LoseRecord(t, m.DataDir, "lost")
	rescue := "snapshot rescue" + dir + walFlag
	t.Run("refuted", func(t *testing.T) {
		expect(t, 3, info+" -o json", `"integrity":"broken"`, rescue)
		expect(t, 3, rank+" -o json", `"best":""`, `"usable":false`, rescue)
		if out := expect(t, 4, "db rank"+dir+" "+older+walFlag+" --wal-dir=", rescue); strings.Contains(out, "only this database") {
			t.Errorf("the refuted database is offered:\n%s", out)
		}
		target := t.TempDir()
		expect(t, 0, "snapshot restore "+older+" --data-dir "+target)
		for _, flags := range []string{" --move-aside", " --dry-run", " --move-aside --to-revision 4"} {
			expect(t, 5, restore+" --data-dir "+target+flags, "is damaged", rescue, "add --force")
		}
		if left, err := os.ReadDir(target); err != nil || len(left) != 1 {
			t.Errorf("the target contains %v (%v), want only its member", left, err)
		}
		expect(t, 0, "db info "+older, "1 live")
		expect(t, 4, "db info "+target, "1 live")
		expect(t, 0, rescue, "COMPLETE.* 3 keys")
	})
	t.Run("forced", func(t *testing.T) {
		const warning = "warning:? +--force accepts .* keys may be missing"
		expect(t, 4, info+" --force", warning)
		expect(t, 0, rank+" --force -o json", warning, `"restore":"[^"]* --force"`)
		expect(t, 0, restore+" --force --dry-run -o json --data-dir "+t.TempDir(), warning, `"restore":"[^"]* --force`)
		expect(t, 0, restore+" --force --data-dir "+t.TempDir(), warning)
	})
	t.Run("of a newer etcd", func(t *testing.T) {
		db, err := bolt.Open(dbfile.PathIn(m.DataDir), 0o600, nil)
		must(t, err)
		err = db.Update(func(tx *bolt.Tx) error {
			return tx.Bucket([]byte("meta")).Put([]byte("storageVersion"), []byte("3.99.0"))
		})
		must(t, errors.Join(err, db.Close()))
		const warning = "warning:? +the keys of .* were not compared with its WAL"
		expect(t, 4, info, warning)
		expect(t, 0, rank, warning)
		expect(t, 0, restore+" --data-dir "+t.TempDir(), warning)
	})
}
