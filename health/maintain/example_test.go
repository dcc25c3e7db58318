package maintain_test

import (
	"context"
	"fmt"
	"log"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/maintain"
)

func ExampleDefrag() {
	endpoints := []string{"http://127.0.0.1:2379"}
	connect := func(endpoints ...string) (*clientv3.Client, error) {
		return clientv3.New(clientv3.Config{Endpoints: endpoints})
	}
	lockClient, err := connect(endpoints...)
	if err != nil {
		log.Fatal(err)
	}
	defer lockClient.Close()

	tools := maintain.Tools{
		Doors:   health.Doors{Dial: func(_ context.Context, endpoint string) (health.Client, error) { return connect(endpoint) }},
		Operate: func(_ context.Context, endpoint string) (maintain.Operator, error) { return connect(endpoint) },
		Lock: func(ctx context.Context, ttl time.Duration) (maintain.Lock, error) {
			return maintain.AcquireLock(ctx, lockClient, ttl)
		},
	}
	outcome, err := maintain.Defrag(context.Background(), tools, endpoints, maintain.DefragOptions{All: true})
	if err != nil {
		log.Fatal(err)
	}
	for _, step := range outcome.Steps {
		fmt.Println(step.Action, step.Member, step.OK)
	}
	fmt.Println(outcome.FreedBytes, "bytes freed")
}
