package mvccdb_test

import (
	"bytes"
	"context"
	"fmt"
	"os"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// smallCluster is a snapshot of a small Kubernetes cluster.
const smallCluster = "../../test/support/snapshottest/testdata/kubernetes.db"

// Check reads the complete file and returns a report. Damage is part of the report, not an
// error.
func ExampleDB_Check() {
	file, err := os.ReadFile(smallCluster)
	if err != nil {
		fmt.Println(err)
		return
	}
	db, err := mvccdb.Open(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		fmt.Println(err)
		return
	}
	report, err := db.Check(context.Background(), mvccdb.CheckOptions{})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("good:", report.Good())
	fmt.Println("revision:", report.Revision)
	fmt.Println("keys:", report.LiveKeys)
	// Output:
	// good: true
	// revision: 294
	// keys: 229
}

// Scan divides the file into batches. The first function counts in one batch, and several
// goroutines call it at the same time. The second function adds up the results, so it needs no
// lock.
func ExampleScan() {
	file, err := os.ReadFile(smallCluster)
	if err != nil {
		fmt.Println(err)
		return
	}
	db, err := mvccdb.Open(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		fmt.Println(err)
		return
	}
	total := 0
	err = mvccdb.Scan(context.Background(), db, mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}},
		func(b *mvccdb.Batch) (secrets int, err error) {
			for _, r := range b.Records {
				if bytes.HasPrefix(r.Key, []byte("/registry/secrets/")) {
					secrets++
				}
			}
			return secrets, nil
		},
		func(secrets int) error {
			total += secrets
			return nil
		})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("revisions of Secrets:", total)
	// Output: revisions of Secrets: 33
}
