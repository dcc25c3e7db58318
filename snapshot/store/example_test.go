package store_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing/iotest"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

// An object exists completely or not at all: if its source fails, nothing is stored.
func Example() {
	dir, err := os.MkdirTemp("", "store-example-")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	ctx := context.Background()
	backups, err := store.Open(ctx, dir, store.Options{}) // or s3://BUCKET/PREFIX/
	if err != nil {
		fmt.Println(err)
		return
	}

	_, err = backups.Put(ctx, "prod/monday.db", strings.NewReader("all of it"), store.PutOptions{})
	fmt.Println("monday:", err)

	interrupted := io.MultiReader(strings.NewReader("half of"), iotest.ErrReader(io.ErrUnexpectedEOF))
	_, err = backups.Put(ctx, "prod/tuesday.db", interrupted, store.PutOptions{})
	fmt.Println("tuesday was interrupted:", errors.Is(err, io.ErrUnexpectedEOF))

	objects, err := backups.List(ctx, "prod/")
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, o := range objects {
		fmt.Printf("stored: %s, %d bytes\n", o.Key, o.Size)
	}
	// Output:
	// monday: <nil>
	// tuesday was interrupted: true
	// stored: prod/monday.db, 9 bytes
}
