package usage_test

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/keyspace/usage"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/test/support/gendb"
)

const kubernetesDB = "../../../test/support/snapshottest/testdata/kubernetes.db"

// open returns the keyspace of a file.
func open(t *testing.T, path string) *keyspace.File {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	info, err := file.Stat()
	if err != nil {
		t.Fatal(err)
	}
	db, err := mvccdb.Open(file, info.Size())
	if err != nil {
		t.Fatal(err)
	}
	return &keyspace.File{DB: db}
}

// etcd-io/etcd#13310, #14645: which prefixes and kinds use the space?
func TestTheUsageOfAllPrefixesAddsUpToTheTotal(t *testing.T) {
	t.Parallel()
	u, err := usage.Measure(t.Context(), open(t, kubernetesDB), usage.Options{Top: 3})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(u.Kubernetes, []string{"/registry"}) || u.Total.Keys != 229 || u.Total.Revisions != 293 {
		t.Errorf("%+v with prefixes %q, want 229 keys in 293 revisions with prefix /registry", u.Total, u.Kubernetes)
	}
	var sum usage.Use
	for _, p := range u.Prefixes {
		sum.Keys, sum.Bytes, sum.Revisions, sum.HistoryBytes = sum.Keys+p.Keys, sum.Bytes+p.Bytes, sum.Revisions+p.Revisions, sum.HistoryBytes+p.HistoryBytes
	}
	if sum != u.Total {
		t.Errorf("the sum of all prefixes is %+v, want the total %+v", sum, u.Total)
	}
	i := slices.IndexFunc(u.Resources, func(r usage.Use) bool { return r.Name == "secrets" })
	if i < 0 || u.Resources[i].Keys != 29 {
		t.Errorf("resources %+v, want 29 secrets", u.Resources)
	}
	if len(u.Largest) != 3 || u.Largest[0].Key != "/registry/secrets/payments/web-tls" || u.Revised[0].Revisions != 12 {
		t.Errorf("largest %+v, most revised %+v", u.Largest, u.Revised)
	}
}

func TestTheListsHaveNoLimit(t *testing.T) {
	t.Parallel()
	u, err := usage.Measure(t.Context(), open(t, kubernetesDB), usage.Options{Top: math.MaxInt})
	if err != nil {
		t.Fatal(err)
	}
	if len(u.Largest) != u.Total.Keys {
		t.Errorf("got %d keys, want all %d", len(u.Largest), u.Total.Keys)
	}
}

// Single keys are named from the parts of the file in which they were first seen.
func TestKeysOfALargeFileHaveTheirNames(t *testing.T) {
	t.Parallel()
	const keys, large = 5000, 1250
	path := filepath.Join(t.TempDir(), "db")
	write := gendb.Options{Keys: keys, Rewrites: 1, Object: func(i int) (string, []byte) {
		size := 300
		if i%large == large/2 {
			size += i
		}
		return fmt.Sprintf("/app/%d/%d", i%7, i), make([]byte, size)
	}}
	if err := gendb.Write(t.Context(), path, write); err != nil {
		t.Fatal(err)
	}
	u, err := usage.Measure(t.Context(), open(t, path), usage.Options{Top: 4})
	if err != nil {
		t.Fatal(err)
	}
	for i, k := range u.Largest {
		n := large/2 + (keys/large-1-i)*large
		name := fmt.Sprintf("/app/%d/%d", n%7, n)
		if size := int64(len(name) + 300 + n); k != (usage.KeyUse{Key: name, Live: true, Bytes: size, Revisions: 2, HistoryBytes: size}) {
			t.Errorf("place %d: %+v, want %s with %d bytes", i, k, name, size)
		}
	}
	if len(u.Largest) != 4 || len(u.Revised) != 4 || u.Total.Keys != keys || u.Total.Revisions != 2*keys {
		t.Errorf("%+v, largest %+v, most revised %+v", u.Total, u.Largest, u.Revised)
	}
}
