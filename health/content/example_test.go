package content_test

import (
	"context"
	"fmt"
	"log"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/content"
)

func ExampleCheckConsistency() {
	doors := health.Doors{Dial: func(_ context.Context, endpoint string) (health.Client, error) {
		return clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	}}
	found, err := content.CheckConsistency(context.Background(), doors, []string{"http://127.0.0.1:2379"}, content.ConsistencyOptions{})
	for _, difference := range found.Differences {
		fmt.Printf("the members disagree on %q\n", difference.Key)
	}
	if err != nil { // the data differs, or could not be compared
		log.Fatal(err)
	}
	fmt.Println(found.Result, "at revision", found.Revision)
}
