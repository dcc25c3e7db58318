package etcd

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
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
	MemberID  uint64
	HasLeader bool // a member without one is cut off, or its cluster has no quorum
}

// Answers are the results of Clusters.
type Answers struct {
	Found map[string]Answer // by endpoint
	// Late are the endpoints that have neither answered nor refused the connection. They may belong to any cluster.
	Late []string
}

// SharingIDs returns the endpoints that have answered as the same member as another one. They may be Twins.
func (a Answers) SharingIDs() (endpoints []string) {
	count := map[uint64]int{}
	for _, answer := range a.Found {
		count[answer.MemberID]++
	}
	for endpoint, answer := range a.Found {
		if count[answer.MemberID] > 1 {
			endpoints = append(endpoints, endpoint)
		}
	}
	return endpoints
}

type lateWaitKey struct{}

// WithLateWait returns a context in which Clusters waits at least this long for the other endpoints after the first
// answer. It still leaves half of the time until the deadline to the caller.
func WithLateWait(ctx context.Context, wait time.Duration) context.Context {
	return context.WithValue(ctx, lateWaitKey{}, max(wait, lateWait(ctx)))
}

func lateWait(ctx context.Context) time.Duration {
	wait, _ := ctx.Value(lateWaitKey{}).(time.Duration)
	if deadline, ok := ctx.Deadline(); ok {
		return min(wait, time.Until(deadline)/2)
	}
	return wait
}

// Clusters asks all endpoints at the same time. It does not wait for one that responds much later than the first.
// It returns an error if all reachable endpoints stay silent until ctx ends.
func Clusters(ctx context.Context, c Config) (Answers, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := Answers{Found: map[string]Answer{}}
	var mu sync.Mutex
	var silent error
	var wg sync.WaitGroup
	for _, ep := range c.Endpoints {
		wg.Go(func() {
			answer, err := answerAt(ctx, c.At(ep))
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil:
				time.AfterFunc(max(graceAfter(answer), lateWait(ctx)), cancel)
				answers.Found[ep] = answer
			case errors.Is(err, context.DeadlineExceeded):
				silent = err
				answers.Late = append(answers.Late, ep)
			case errors.Is(err, context.Canceled):
				answers.Late = append(answers.Late, ep)
			}
		})
	}
	wg.Wait()
	if len(answers.Found) == 0 {
		return Answers{}, silent
	}
	slices.Sort(answers.Late)
	return answers, nil
}

func graceAfter(first Answer) time.Duration {
	if first.HasLeader {
		return answerGrace
	}
	return leaderlessGrace
}

// answerAt asks the only endpoint of c for its status.
func answerAt(ctx context.Context, c Config) (Answer, error) {
	return askOnce(ctx, c, func(ctx context.Context, client *clientv3.Client) (Answer, error) {
		status, err := client.Status(ctx, c.Endpoints[0])
		if err != nil {
			return Answer{}, err
		}
		return Answer{status.Header.GetClusterId(), status.Header.GetMemberId(), status.Leader != 0}, nil
	})
}

// askOnce sends a request to the only endpoint of c. It sends a password
// only if the server requires one, because each login writes to the cluster's
// log.
func askOnce[T any](ctx context.Context, c Config, request func(context.Context, *clientv3.Client) (T, error)) (none T, _ error) {
	user := c.Auth
	c.Auth, c.FailFast = Auth{}, false
	cfg, err := c.Client()
	if err != nil {
		return none, err
	}
	f := &failFast{patience: refusedAfter, conn: c}
	cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainUnaryInterceptor(f.unary))
	cfg.Context = ctx
	client, err := clientv3.New(cfg)
	if err != nil {
		return none, err
	}
	defer client.Close()
	KeepConnection(client)
	answer, err := request(ctx, client)
	if err != nil && ctx.Err() == nil && user != (Auth{}) {
		var token string
		token, err = user.token(ctx, client, c.DialTimeout)
		if err == nil {
			answer, err = request(metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token), client)
		}
	}
	if err != nil {
		return none, errors.Join(err, ctx.Err())
	}
	return answer, nil
}

// token returns the token of the user, after a login on the connection of client if it has none.
func (a Auth) token(ctx context.Context, client *clientv3.Client, timeout time.Duration) (string, error) {
	if a.Token != "" {
		return a.Token, nil
	}
	ctx, dog := watch(ctx, timeout)
	defer dog.stop()
	login, err := client.Authenticate(ctx, a.User, a.Password)
	if err != nil {
		return "", err
	}
	return login.Token, nil
}

// WasRestored reports whether a cluster has begun with the data of a snapshot. An entry of raft creates at most one
// revision, so only such a cluster can have more revisions than entries.
func WasRestored(revision int64, raftIndex uint64) bool { return uint64(revision) > raftIndex }
