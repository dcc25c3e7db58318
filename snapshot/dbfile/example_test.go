package dbfile_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

func ExampleOpen() {
	ctx := context.Background()
	file, err := dbfile.Open(ctx, "../../secrets/testdata/kube/mixed.db", time.Minute)
	if err != nil {
		log.Fatal(err)
	}
	defer file.Close()

	err = file.Keys(ctx, dbfile.KeysOptions{Prefix: []byte("/registry/namespaces/kube-"), Sorted: true}, func(k dbfile.KeyInfo) error {
		fmt.Println(string(k.Key))
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// /registry/namespaces/kube-node-lease
	// /registry/namespaces/kube-public
	// /registry/namespaces/kube-system
}
