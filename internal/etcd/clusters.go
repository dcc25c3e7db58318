package etcd

import (
	"context"
	"errors"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

const (
	// refusedAfter is how long to retry an endpoint that refuses connections, when
	// only its cluster ID is needed.
	refusedAfter = 100 * time.Millisecond
	// answerGrace is how long to wait for the other endpoints after the first
	// response. leaderlessGrace applies if that member has no leader.
	answerGrace, leaderlessGrace = time.Second, 2 * time.Second
)

// Answer is what an endpoint says about itself.
type Answer struct {
	ClusterID uint64
	HasLeader bool // a member without one is cut off, or its cluster has no quorum
}

// Clusters returns the answer of each endpoint. It asks all of them at the
// same time and omits an endpoint that does not respond, or responds much later
// than the first. It returns an error if all reachable endpoints stay silent until
// ctx ends.
func Clusters(ctx context.Context, c Config) (map[string]Answer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	found := map[string]Answer{}
	var mu sync.Mutex
	var silent error
	var wg sync.WaitGroup
	for _, ep := range c.Endpoints {
		wg.Go(func() {
			answer, err := answerAt(ctx, c.At(ep))
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil && answer.HasLeader:
				time.AfterFunc(answerGrace, cancel)
				found[ep] = answer
			case err == nil:
				time.AfterFunc(leaderlessGrace, cancel)
				found[ep] = answer
			case errors.Is(err, context.DeadlineExceeded):
				silent = err
			}
		})
	}
	wg.Wait()
	if len(found) == 0 {
		return nil, silent
	}
	return found, nil
}

// answerAt asks the only endpoint of c. It sends a password
// only if the server requires one, because each login writes to the cluster's
// log.
func answerAt(ctx context.Context, c Config) (Answer, error) {
	bare := c
	bare.Auth = Auth{}
	answer, err := askStatus(ctx, bare)
	if err != nil && ctx.Err() == nil && c.Auth != (Auth{}) {
		return askStatus(ctx, c)
	}
	return answer, err
}

func askStatus(ctx context.Context, c Config) (Answer, error) {
	c.FailFast = false
	cfg, err := c.Client()
	if err != nil {
		return Answer{}, err
	}
	f := &failFast{patience: refusedAfter}
	cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainUnaryInterceptor(f.unary))
	cfg.Context = ctx
	client, err := clientv3.New(cfg)
	if err != nil {
		return Answer{}, err
	}
	defer client.Close()
	status, err := client.Status(ctx, c.Endpoints[0])
	if err != nil {
		return Answer{}, errors.Join(err, ctx.Err())
	}
	return Answer{status.Header.GetClusterId(), status.Leader != 0}, nil
}
