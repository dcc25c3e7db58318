package ask

import (
	"context"
	"errors"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// hedged is a client of an endpoint that may be a load balancer. If an answer is late, it repeats the request over a new connection,
// which can lead to a member that does not hang.
type hedged struct {
	dial  func(context.Context) (Client, error)
	delay time.Duration // between two tries, so that they are spread over the time limit

	mu     sync.Mutex
	client Client   // the last one that has answered; nil before the first
	opened []Client // nil after Close
}

// dialHedged is access.Dial for an endpoint that may be a load balancer.
func dialHedged(ctx context.Context, access Access, endpoint string, timeout time.Duration) (Client, error) {
	h := &hedged{delay: timeout / BalancerTries, opened: []Client{}}
	h.dial = func(ctx context.Context) (Client, error) { return access.Dial(ctx, endpoint) }
	if _, err := h.send(ctx, func(context.Context, Client) (any, error) { return nil, nil }); err != nil { //nolint:nilnil // only connects
		_ = h.Close() // no request was sent
		return nil, err
	}
	return h, nil
}

// attempt is the result of one try of a request.
type attempt struct {
	client Client // nil if the request needs no client, or if it could not connect
	value  any
	err    error
}

// hedge repeats a request after each delay, while the earlier tries continue. It returns the first answer, or the failure of the
// first try. A refusal is an answer.
func hedge(ctx context.Context, delay time.Duration, try func(ctx context.Context, isFirst bool) attempt) attempt {
	var running sync.WaitGroup
	defer running.Wait() // no try outlives its request
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan attempt, BalancerTries)
	for n := 1; ; n++ {
		running.Go(func() {
			if a := try(ctx, n == 1); n == 1 || a.err == nil || (a.client != nil && Denied(a.err)) {
				answers <- a
			}
		})
		var next <-chan time.Time
		if n < BalancerTries {
			next = time.After(delay)
		}
		select {
		case a := <-answers:
			return a
		case <-next:
		}
	}
}

// Hedge runs a request that opens its own connection. While the answer is late, it starts the request again, up to BalancerTries times
// within timeout. It returns the first success, or the failure of the first try.
func Hedge[T any](ctx context.Context, timeout time.Duration, request func(context.Context) (T, error)) (T, error) {
	answer := hedge(ctx, timeout/BalancerTries, func(ctx context.Context, _ bool) (a attempt) {
		a.value, a.err = request(ctx)
		return a
	})
	value, _ := answer.value.(T)
	return value, answer.err
}

// send sends a request with the current client, and repeats it with new ones.
func (h *hedged) send(ctx context.Context, request func(context.Context, Client) (any, error)) (any, error) {
	answer := hedge(ctx, h.delay, func(ctx context.Context, isFirst bool) (a attempt) {
		a.client = h.current(nil)
		if a.client == nil || !isFirst {
			a.client, a.err = h.open(ctx)
		}
		if a.err == nil {
			a.value, a.err = request(ctx, a.client)
		}
		return a
	})
	h.current(answer.client)
	return answer.value, answer.err
}

// current returns the client for the next request. It first replaces it, unless the argument is nil.
func (h *hedged) current(replacement Client) Client {
	h.mu.Lock()
	defer h.mu.Unlock()
	if replacement != nil {
		h.client = replacement
	}
	return h.client
}

// open returns a new client, which Close closes.
func (h *hedged) open(ctx context.Context) (Client, error) {
	client, err := h.dial(ctx)
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.opened == nil {
		return nil, errors.Join(context.Canceled, client.Close())
	}
	h.opened = append(h.opened, client)
	return client, nil
}

func (h *hedged) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	answer, err := h.send(ctx, func(ctx context.Context, c Client) (any, error) { return c.Get(ctx, key, opts...) })
	r, _ := answer.(*clientv3.GetResponse)
	return r, err
}

func (h *hedged) MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	answer, err := h.send(ctx, func(ctx context.Context, c Client) (any, error) { return c.MemberList(ctx, opts...) })
	r, _ := answer.(*clientv3.MemberListResponse)
	return r, err
}

func (h *hedged) Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error) {
	answer, err := h.send(ctx, func(ctx context.Context, c Client) (any, error) { return c.Status(ctx, endpoint) })
	r, _ := answer.(*clientv3.StatusResponse)
	return r, err
}

// HashKV is never repeated, because it blocks writes.
func (h *hedged) HashKV(ctx context.Context, endpoint string, revision int64) (*clientv3.HashKVResponse, error) {
	return h.current(nil).HashKV(ctx, endpoint, revision)
}

// AlarmList is never repeated, because it adds an entry to the log of raft.
func (h *hedged) AlarmList(ctx context.Context) (*clientv3.AlarmResponse, error) {
	return h.current(nil).AlarmList(ctx)
}

func (h *hedged) Close() (err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, client := range h.opened {
		err = errors.Join(err, client.Close())
	}
	h.opened = nil
	return err
}
