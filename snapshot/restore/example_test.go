package restore_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// The file can also be a data directory. Its source is then the database alone, without the writes that only the WAL has.
func ExampleFromFile() {
	file, err := dbfile.Open(context.Background(), "../../secrets/testdata/kube/mixed.db", time.Minute)
	if err != nil {
		log.Fatal(err)
	}
	defer file.Close()

	source := restore.FromFile(file)
	fmt.Println(filepath.Base(source.Name))
	// Output: mixed.db
}

// Restore each member of a cluster from the same snapshot, and with the same InitialCluster.
func ExampleRun() {
	ctx := context.Background()
	file, err := dbfile.Open(ctx, "../../secrets/testdata/kube/mixed.db", time.Minute)
	if err != nil {
		log.Fatal(err)
	}
	defer file.Close()
	dir, err := os.MkdirTemp("", "example-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	member, err := restore.Run(ctx, restore.FromFile(file), restore.Options{
		DataDir:        filepath.Join(dir, "m1.etcd"),
		Name:           "m1",
		PeerURLs:       []string{"https://10.0.0.1:2380"},
		InitialCluster: "m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380,m3=https://10.0.0.3:2380",
		Bump:           restore.Bump{Auto: true},
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(member.Name, "has revision", member.Revision)
	// Output: m1 has revision 1000000294
}
