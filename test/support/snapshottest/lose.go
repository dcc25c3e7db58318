package snapshottest

import (
	"bytes"
	"errors"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// LoseRecord removes the first record that contains a text from the database of a stopped member, as a page from an earlier
// moment does. If the record is older than the last compaction, the database stays well formed: only the WAL shows the loss.
func LoseRecord(t testing.TB, dataDir, text string) {
	t.Helper()
	db, err := bolt.Open(dbfile.PathIn(dataDir), 0o600, &bolt.Options{NoFreelistSync: true, NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		c := tx.Bucket([]byte("key")).Cursor()
		for revision, record := c.First(); revision != nil; revision, record = c.Next() {
			if bytes.Contains(record, []byte(text)) {
				return c.Delete()
			}
		}
		return errors.New("no record contains " + text)
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}
