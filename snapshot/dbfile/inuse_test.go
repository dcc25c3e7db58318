package dbfile_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// The database of a running member that is written to can be read: the copy is one
// consistent state, with every write before it.
func TestTheDatabaseOfARunningMemberIsCopied(t *testing.T) {
	cluster := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	etcdtest.Fill(t, client, "/before/", 500, 100)
	ctx, cancel := context.WithCancel(t.Context())
	written := make(chan int)
	go func() {
		n := 0
		for ; ctx.Err() == nil; n++ {
			if _, err := client.Put(ctx, fmt.Sprintf("/during/%d", n), "x"); err != nil {
				break
			}
		}
		written <- n
	}()
	defer func() {
		cancel()
		t.Logf("%d writes meanwhile", <-written)
	}()
	temp := t.TempDir()
	etcdtest.Until(t, "the first writes to reach the file", func(ctx context.Context) bool {
		f, err := dbfile.OpenInUse(ctx, cluster.Members[0].DataDir(), temp, time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		n := 0
		_, err = f.Keyspace(nil).Each(ctx, keyspace.Range{Prefix: "/before/"}, func(*keyspace.Record) error { n++; return nil })
		if err != nil {
			t.Fatal(err)
		}
		return n == 500
	})
	if left, _ := os.ReadDir(temp); len(left) > 0 {
		t.Errorf("the copy left %v", left)
	}
}

// A file that a process without changes holds is copied at once; Open waits for it.
func TestOpenWaitsWhereOpenInUseCopies(t *testing.T) {
	cluster := etcdtest.Start(t, embedded.Options{})
	dir := cluster.Members[0].DataDir()
	if _, err := dbfile.Open(t.Context(), dir, 100*time.Millisecond); !errors.Is(err, dbfile.ErrLocked) {
		t.Errorf("Open of a file in use: %v, want ErrLocked", err)
	}
	f, err := dbfile.OpenInUse(t.Context(), dir, "", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Error(err)
	}
}
