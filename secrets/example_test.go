package secrets_test

import (
	"context"
	"fmt"
	"log"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/secrets"
)

func ExampleScanCluster() {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"http://127.0.0.1:2379"}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	report, err := secrets.ScanCluster(context.Background(), client, secrets.ClusterOptions{Timeout: 10 * time.Second, StallTimeout: time.Minute})
	if err != nil {
		log.Fatal(err)
	}
	for _, f := range report.Findings {
		fmt.Println(f.Resource, f.Namespace, f.Name, f.Place, f.State)
	}
	if err := report.Verdict(secrets.DefaultFailOn()); err != nil {
		log.Fatal(err)
	}
}

// The member may be running, because the scan only reads its files.
func ExampleScanDataDir() {
	report, err := secrets.ScanDataDir(context.Background(), "/var/lib/etcd", secrets.DataDirOptions{})
	if err != nil {
		log.Fatal(err)
	}
	for _, c := range report.Summary {
		fmt.Println(c.Count, c.Resource, c.Place, c.State, c.Provider, c.Key)
	}
}
