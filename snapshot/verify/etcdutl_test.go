package verify

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/gendb"
)

// Our reader finds these faults itself, so the test gives etcdutl the report of the undamaged twin.
func TestEtcdutlNoticesWhatOurReaderWouldMiss(t *testing.T) {
	t.Parallel()
	const secret = "\xffthe password"
	twin := filepath.Join(t.TempDir(), "twin.db")
	if err := gendb.Write(t.Context(), twin, gendb.Options{Keys: 100, ValueBytes: 100}); err != nil {
		t.Fatal(err)
	}
	good, _ := os.ReadFile(twin)
	db, err := mvccdb.Open(bytes.NewReader(good), int64(len(good)))
	if err != nil {
		t.Fatal(err)
	}
	report, err := db.Check(t.Context(), mvccdb.CheckOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		change func(keys *bolt.Bucket, first []byte) error
		result repository.Result
		detail string
	}{
		"no fault":             {func(*bolt.Bucket, []byte) error { return nil }, repository.ResultOK, "agrees"},
		"a lost record":        {(*bolt.Bucket).Delete, repository.ResultUnknown, "finds 99 keys"},
		"an unreadable record": {func(b *bolt.Bucket, key []byte) error { return b.Put(key, []byte(secret)) }, repository.ResultUnknown, "check fails"},
	} {
		v := newVerifier(name, Options{Now: time.Now})
		if err := v.askEtcdutl(t.Context(), changedCopy(t, good, tc.change), report, Options{Now: time.Now}); err != nil {
			t.Fatal(err)
		}
		got := v.Checks[0]
		if strings.Contains(got.Detail, secret[1:]) {
			t.Fatalf("%s: the check quotes a value", name)
		}
		if got.Result != tc.result || !strings.Contains(got.Detail, tc.detail) {
			t.Errorf("%s: got %+v, want %s with %q", name, got, tc.result, tc.detail)
		}
	}
}

// changedCopy returns a copy of a database after a change of its key bucket.
func changedCopy(t *testing.T, database []byte, change func(keys *bolt.Bucket, first []byte) error) *os.File {
	t.Helper()
	path := filepath.Join(t.TempDir(), "copy.db")
	if err := os.WriteFile(path, database, 0o600); err != nil {
		t.Fatal(err)
	}
	db, err := bolt.Open(path, 0o600, &bolt.Options{NoFreelistSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	err = db.Update(func(tx *bolt.Tx) error {
		keys := tx.Bucket([]byte(mvccdb.KeyBucket))
		first, _ := keys.Cursor().First()
		return change(keys, bytes.Clone(first))
	})
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return file
}
