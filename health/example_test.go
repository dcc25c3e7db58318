package health_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health"
)

// One endpoint is enough, because Check asks every member that the cluster lists.
func ExampleCheck() {
	doors := health.Doors{Dial: func(_ context.Context, endpoint string) (health.Client, error) {
		return clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	}}
	report, err := health.Check(context.Background(), doors, []string{"http://127.0.0.1:2379"}, health.Options{})
	if err != nil && !errors.Is(err, health.ErrUnhealthy) && !errors.Is(err, health.ErrUnknown) {
		log.Fatal(err)
	}
	fmt.Println(report.Verdict, report.Verdict == health.Healthy)
	for _, p := range report.Problems {
		fmt.Println(p.Severity, p.Code, p.Member, p.Evidence, p.Next)
	}
}
