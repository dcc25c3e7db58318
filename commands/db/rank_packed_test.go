package db_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

func TestACompressedFileDoesNotHideTheRankingOfTheOthers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write(snapshottest.Kubernetes())
	if err := errors.Join(err, w.Close(), os.WriteFile(dir+"/old.gz", packed.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	expect(t, 0, "snapshot restore "+dir+"/old.gz --data-dir "+dir+"/data")
	rank := "db rank " + dir + "/data " + dir + "/old.gz"
	expect(t, 4, rank+" -o json", `"best":"`+dir+`/data"`, "is a compressed or encrypted file")
	expect(t, 4, rank, "recover from", "etcdkit snapshot copy "+dir+"/old.gz plain.db")
	expect(t, 0, "snapshot copy "+dir+"/old.gz "+dir+"/plain.db")
	expect(t, 0, "db rank "+dir+"/plain.db", "recover from")
}
