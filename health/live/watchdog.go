package live

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// A watchdog keeps a member that hangs from delaying the measurement of the others.
//
// If a request takes long, the watchdog pings the member: it asks for its status in the background. A member that
// answers is only slow, and the request keeps its whole timeout. While a ping is overdue, the member is silent, and
// all requests to it fail at once.
type watchdog struct {
	access     ask.Access
	least      time.Duration               // patience with the fastest member
	timeout    time.Duration               // of one attempt of a ping
	background func(func(context.Context)) // starts work that outlives a measurement

	mu     sync.Mutex
	pulses map[string]*pulse // by endpoint
	latest time.Duration     // how long the last answer of any member took; 0 before the first one
}

// Supervised returns a function that gives the access for the next of many checks, from the members of
// the last one. These access wait for a member that has become silent for about the patience, not for
// the whole timeout. A patience of 0 turns this off. ctx ends the work between the checks.
func Supervised(ctx context.Context, access ask.Access, patience, timeout time.Duration) func(known []cluster.Member) ask.Access {
	if patience == 0 {
		return func([]cluster.Member) ask.Access { return access }
	}
	w := &watchdog{
		access: access, least: patience, timeout: cmp.Or(timeout, cluster.DefaultTimeout),
		background: func(work func(context.Context)) { go work(ctx) }, pulses: map[string]*pulse{},
	}
	return w.watchedAccess
}

// Patience returns how long a live view waits for a silent member if requests have this timeout.
func Patience(timeout time.Duration) time.Duration { return max(time.Second, timeout/5) }

// pulse is what a watchdog knows about one endpoint.
type pulse struct {
	took       time.Duration // to connect and read the status, the last time
	pinged     time.Time     // start of the ping in progress
	leaderless bool          // according to the last status
	refusal    error         // of the last ping, if nothing listened
	balanced   bool          // the endpoint is a load balancer, so one request says nothing about the next
	own        bool          // a member has answered at the endpoint, and advertises it
}

// pulseOf returns the pulse of an endpoint, and how long a ping may take. The patience grows with the time that
// answers take, so a slow link is not mistaken for silence. The caller holds the lock.
func (w *watchdog) pulseOf(endpoint string) (_ *pulse, patience time.Duration) {
	const margin = 3
	endpoint = cluster.WithoutScheme(endpoint)
	if w.pulses[endpoint] == nil {
		w.pulses[endpoint] = &pulse{}
	}
	p := w.pulses[endpoint]
	return p, max(w.least, margin*cmp.Or(p.took, w.latest))
}

// state returns a copy of the pulse of an endpoint, and its patience. The error is etcd.ErrFellSilent or nil.
func (w *watchdog) state(endpoint string) (pulse, time.Duration, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p, patience := w.pulseOf(endpoint)
	if w.latest > 0 && !p.balanced && !p.pinged.IsZero() && time.Since(p.pinged) >= patience {
		return *p, patience, etcd.ErrFellSilent
	}
	return *p, patience, nil
}

func (w *watchdog) update(endpoint string, change func(*pulse)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p, _ := w.pulseOf(endpoint)
	change(p)
}

// noteStatus notes the first answer on a new connection. status is nil if the member refused to return it.
func (w *watchdog) noteStatus(endpoint string, dialed time.Time, status *clientv3.StatusResponse) {
	w.update(endpoint, func(p *pulse) {
		p.took, p.leaderless = time.Since(dialed), status != nil && status.Leader == 0
		w.latest, p.refusal = p.took, nil
	})
}

// startPing starts a ping unless one is in progress.
func (w *watchdog) startPing(endpoint string) {
	w.update(endpoint, func(p *pulse) {
		if !p.pinged.IsZero() {
			return
		}
		p.pinged, p.refusal = time.Now(), nil
		w.background(func(ctx context.Context) {
			for ended := false; !ended; {
				ended = w.ping(ctx, endpoint) || ctx.Err() != nil
			}
			w.update(endpoint, func(p *pulse) { p.pinged = time.Time{} })
		})
	})
}

// ping reports whether the endpoint answers, or fails so quickly that a measurement can wait for the cause.
func (w *watchdog) ping(ctx context.Context, endpoint string) bool {
	ctx, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	dialed := time.Now()
	status, err := w.askStatus(ctx, endpoint)
	if err == nil || ask.Denied(err) {
		w.noteStatus(endpoint, dialed, status)
		return true
	}
	if _, refused := errors.AsType[*etcd.NoConnectionError](err); refused || errors.Is(err, etcd.ErrConnectionRefused) {
		w.update(endpoint, func(p *pulse) { p.refusal = err })
	}
	return time.Since(dialed) < w.least*3/2
}

// askStatus reads a status over a new connection. If the endpoint may be a load balancer, it tries more connections within
// the patience, because the first one can lead to a member that hangs.
func (w *watchdog) askStatus(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error) {
	once := func(ctx context.Context) (*clientv3.StatusResponse, error) {
		client, err := w.access.Dial(ctx, endpoint)
		if err != nil {
			return nil, err
		}
		defer client.Close()
		return client.Status(ctx, endpoint)
	}
	if p, patience, _ := w.state(endpoint); !p.own {
		return ask.Hedge(ctx, patience, once)
	}
	return once(ctx)
}

// supervise waits for a reason to end a request, or until ctx ends.
func (w *watchdog) supervise(ctx context.Context, endpoint string, needsLeader bool) error {
	const looks = 10 // during the minimum patience
	for since, pinged := time.Now(), false; sleep.For(ctx, w.least/looks) == nil; {
		p, patience, err := w.state(endpoint)
		switch {
		case err != nil:
			return err
		case pinged && p.refusal != nil: // the member died during the request
			return p.refusal
		case p.balanced, time.Since(since) < patience/2:
		case needsLeader && p.leaderless:
			return rpctypes.ErrNoLeader
		default:
			w.startPing(endpoint)
			since, pinged = time.Now(), true
		}
	}
	return nil
}

// watched runs a request to an endpoint, unless the endpoint is silent or becomes so.
func watched[T any](ctx context.Context, w *watchdog, endpoint string, needsLeader bool, request func(context.Context) (T, error)) (result T, err error) {
	if _, _, err := w.state(endpoint); err != nil {
		return result, err
	}
	ctx, abort := context.WithCancelCause(ctx) // otherwise it ends with its parent: a new client keeps it
	running, done := context.WithCancel(ctx)
	defer done()
	go func() {
		if reason := w.supervise(running, endpoint, needsLeader); reason != nil {
			abort(reason)
		}
	}()
	result, err = request(ctx)
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		err = context.Cause(ctx)
	}
	return result, err
}

// watchedAccess returns access whose requests are watched. The known members identify the owner of each URL.
func (w *watchdog) watchedAccess(known []cluster.Member) ask.Access {
	for _, m := range known {
		if m.Balancer {
			w.update(m.Endpoint, func(p *pulse) { p.balanced = true })
		} else if m.Reachable && cluster.HasURL(m.ClientURLs, m.Endpoint) {
			w.update(m.Endpoint, func(p *pulse) { p.own = true })
		}
	}
	d := w.access
	d.Dial, d.Explain = w.dial, w.explain
	if d.Scrape != nil {
		d.Scrape = func(ctx context.Context, endpoint string) (cluster.Samples, error) {
			return watched(ctx, w, endpoint, false, func(ctx context.Context) (cluster.Samples, error) { return w.access.Scrape(ctx, endpoint) })
		}
	}
	if d.Handshake != nil {
		d.Handshake = func(ctx context.Context, url string) ([]cluster.Certificate, error) {
			return watchedAt(ctx, w, known, url, func(ctx context.Context) ([]cluster.Certificate, error) { return w.access.Handshake(ctx, url) })
		}
	}
	if d.AskPeer != nil {
		d.AskPeer = func(ctx context.Context, url string) (etcd.Roster, error) {
			return watchedAt(ctx, w, known, url, func(ctx context.Context) (etcd.Roster, error) { return w.access.AskPeer(ctx, url) })
		}
	}
	if d.Ping != nil {
		d.Ping = func(ctx context.Context, url string) error {
			_, err := watchedAt(ctx, w, known, url, func(ctx context.Context) (struct{}, error) { return struct{}{}, w.access.Ping(ctx, url) })
			return err
		}
	}
	return d
}

// watchedAt watches a request to any URL of a known member.
func watchedAt[T any](ctx context.Context, w *watchdog, known []cluster.Member, url string, request func(context.Context) (T, error)) (T, error) {
	for _, m := range known {
		if m.Endpoint != "" && (m.Endpoint == url || cluster.HasURL(m.ClientURLs, url) || cluster.HasURL(m.PeerURLs, url)) {
			return watched(ctx, w, m.Endpoint, false, request)
		}
	}
	return request(ctx)
}

func (w *watchdog) dial(ctx context.Context, endpoint string) (ask.Client, error) {
	dialed := time.Now()
	client, err := watched(ctx, w, endpoint, false, func(ctx context.Context) (ask.Client, error) { return w.access.Dial(ctx, endpoint) })
	if err != nil {
		return nil, err
	}
	return &watchedClient{Client: client, dog: w, endpoint: endpoint, dialed: dialed}, nil
}

// explain does not look for the cause of silence, because that would wait for the member again.
func (w *watchdog) explain(ctx context.Context, endpoint string, err error) error {
	switch {
	case errors.Is(err, etcd.ErrFellSilent):
		return hint.With(err, etcd.HungNext)
	case w.access.Explain == nil:
		return err
	}
	return w.access.Explain(ctx, endpoint, err)
}

// watchedClient is a client whose requests a watchdog can end.
type watchedClient struct {
	ask.Client
	dog      *watchdog
	endpoint string
	dialed   time.Time
	first    sync.Once // status
}

func (c *watchedClient) Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error) {
	status, err := watched(ctx, c.dog, c.endpoint, false, func(ctx context.Context) (*clientv3.StatusResponse, error) {
		return c.Client.Status(ctx, endpoint)
	})
	if err == nil || ask.Denied(err) {
		c.first.Do(func() { c.dog.noteStatus(c.endpoint, c.dialed, status) })
	}
	return status, err
}

func (c *watchedClient) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	return watched(ctx, c.dog, c.endpoint, true, func(ctx context.Context) (*clientv3.GetResponse, error) {
		return c.Client.Get(ctx, key, opts...)
	})
}

func (c *watchedClient) MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	return watched(ctx, c.dog, c.endpoint, false, func(ctx context.Context) (*clientv3.MemberListResponse, error) {
		return c.Client.MemberList(ctx, opts...)
	})
}

func (c *watchedClient) AlarmList(ctx context.Context) (*clientv3.AlarmResponse, error) {
	return watched(ctx, c.dog, c.endpoint, true, c.Client.AlarmList)
}
