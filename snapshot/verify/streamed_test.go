package verify

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/gendb"
)

// remoteSubject returns a backup of a database that is not a local file, and counts how often it is read.
func remoteSubject(database []byte, revision int64, reads *int) subject {
	trailer := sha256.Sum256(database)
	data := append(bytes.Clone(database), trailer[:]...)
	size, sum := int64(len(data)), fmt.Sprintf("%x", sha256.Sum256(data))
	return subject{
		manifest: &repository.Manifest{Revision: revision, SnapshotBytes: size, StoredBytes: size, SnapshotSHA256: sum, StoredSHA256: sum},
		open: func(context.Context) (io.ReadCloser, int64, error) {
			*reads++
			return io.NopCloser(bytes.NewReader(data)), size, nil
		},
	}
}

func TestAStreamGivesTheVerificationOfACopy(t *testing.T) {
	t.Parallel()
	const keys, revision = 300, 601
	const aescbcSize = len("k8s:enc:aescbc:v1:key1:") + 30*aes.BlockSize
	path := filepath.Join(t.TempDir(), "db")
	if err := gendb.Write(t.Context(), path, gendb.Options{Keys: keys, Rewrites: 1, ValueBytes: aescbcSize, SecretEvery: 10, NoTrailer: true}); err != nil {
		t.Fatal(err)
	}
	good, _ := os.ReadFile(path)
	renamed := bytes.Replace(good, []byte("/ns-1/o-1\x10"), []byte("/ns-1/o-X\x10"), 1) // its versions no longer follow each other
	opts := Options{Scratch: t.TempDir(), Progress: progress.Discard, Now: func() time.Time { return time.Time{} }}
	for name, tc := range map[string]struct {
		database []byte
		result   repository.Result
		reads    int
	}{
		"flawless": {good, repository.ResultOK, 1},
		"damaged":  {renamed, repository.ResultBad, 2},
	} {
		reads := 0
		s := remoteSubject(tc.database, revision, &reads)
		got, err := verify(t.Context(), s, opts)
		if err != nil || got.Result != tc.result || reads != tc.reads {
			t.Fatalf("%s: %+v after %d reads, %v; want %s after %d", name, got, reads, err, tc.result, tc.reads)
		}
		if got.OK && got.Secrets == nil {
			t.Errorf("%s: the encrypted Secrets were not found", name)
		}
		want, err := verifyOnce(t.Context(), s, opts, false)
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%s: %v\n%s", name, err, diff)
		}
	}
}
