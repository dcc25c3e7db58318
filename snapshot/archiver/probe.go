package archiver

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot"
)

const (
	probeEvery   = 5 * time.Second
	probeTimeout = 3 * time.Second // a member that hangs delays a new connection by this time
	probeValid   = time.Second     // how long the result is reused
)

// errReplaced means that the run must begin again, because the cluster that it has used is no longer the archived one.
var errReplaced = fmt.Errorf("%w: another cluster is archived now", ErrLost)

// prober asks all endpoints who answers there.
type prober struct {
	mu      sync.Mutex        // held during a probe
	clients map[string]Client // stay open, because a login costs etcd processor time
	ended   time.Time         // the last probe

	locking *clientv3.Client // the client of the lock, nil until there is one
	restart func(error)      // ends the present attempt to lock and archive
}

// needsProbes reports whether the run can have more than one endpoint.
func (a *archiver) needsProbes() bool { return a.FollowMembers || len(a.Source.Endpoints) > 1 }

// keepProbing repeats the probe until ctx is done.
func (a *archiver) keepProbing(ctx context.Context) {
	for a.needsProbes() && sleep.For(ctx, probeEvery) == nil {
		a.probe(ctx)
	}
}

// probe finds out which endpoints belong to the archived cluster, and applies the result to the lock and the watch.
func (a *archiver) probe(ctx context.Context) {
	s := &a.prober
	s.mu.Lock()
	defer s.mu.Unlock()
	if !a.needsProbes() || time.Since(s.ended) < probeValid {
		return
	}
	answers, before := a.askAll(ctx), a.endpoints.own()
	if ctx.Err() != nil {
		return
	}
	chosen, replaced, events := a.endpoints.update(answers)
	for _, e := range events {
		a.Report(e)
	}
	if chosen != nil {
		s.ended = time.Now()
		if a.FollowMembers {
			a.endpoints.addMembers(chosen, s.ended)
		}
	}
	now, watched := a.endpoints.forLock(), a.state().watched.endpoint
	switch {
	case replaced, slices.Contains(before, watched) && !slices.Contains(a.endpoints.matching(isUsable), watched):
		s.restart(errReplaced)
	case s.locking != nil && s.locking.Ctx().Err() == nil && len(now) > 0 && !slices.Equal(now, s.locking.Endpoints()):
		s.locking.SetEndpoints(now...)
	}
}

// askAll returns the answers of the endpoints whose members have quorum.
func (a *archiver) askAll(ctx context.Context) (answers []answer) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	all := a.endpoints.list()
	found, clients := make([]*answer, len(all)), make([]Client, len(all))
	var wg sync.WaitGroup
	for i, url := range all {
		clients[i] = a.prober.clients[url]
		delete(a.prober.clients, url)
		wg.Go(func() { clients[i], found[i] = a.ask(ctx, url, clients[i]) })
	}
	wg.Wait()
	a.prober.closeClients() // of endpoints that were removed
	for i, url := range all {
		if found[i] != nil {
			answers, a.prober.clients[url] = append(answers, *found[i]), clients[i]
		}
	}
	return answers
}

// ask returns the answer at an endpoint and the client, or nil for both. It connects if client is nil, or if that one fails.
func (a *archiver) ask(ctx context.Context, url string, client Client) (_ Client, _ *answer) {
	reused, err := client != nil, error(nil)
	if !reused {
		client, err = a.Dial(ctx, url)
		if err != nil {
			return nil, nil
		}
	}
	// Unlike the client library, this request does not wait for a member that refuses connections.
	list, err := pb.NewClusterClient(client.ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
	var now *clientv3.GetResponse
	if err == nil {
		now, err = readRevision(ctx, client)
	}
	if err == nil && list.GetHeader().GetClusterId() != 0 { // a gRPC proxy omits the ID
		return client, &answer{url, identity{list.GetHeader().GetClusterId(), list.GetHeader().GetMemberId()}, now.Header.GetRevision(), list.GetMembers()}
	}
	if _ = client.Close(); reused && ctx.Err() == nil { // the member may have restarted
		return a.ask(ctx, url, nil)
	}
	return nil, nil
}

// closeClients closes the connections, which were only used to read.
func (s *prober) closeClients() {
	for _, client := range s.clients {
		_ = client.Close()
	}
	s.clients = map[string]Client{}
}

// setRestart sets the function that ends the present attempt.
func (s *prober) setRestart(restart func(error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.restart = restart
}

// endAttempt ends the present attempt with a cause.
func (s *prober) endAttempt(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.restart(cause)
}

// connectLock returns a client for the lock. Each probe updates its endpoints.
func (a *archiver) connectLock(ctx context.Context) (client *clientv3.Client, err error) {
	a.probe(ctx)
	a.prober.mu.Lock()
	defer a.prober.mu.Unlock()
	own := a.endpoints.forLock()
	if len(own) == 0 {
		return nil, a.noEndpoint()
	}
	client, err = a.Connect(ctx, own...)
	if err == nil {
		a.prober.locking = client
	}
	return client, err
}

// noEndpoint returns the error of a run whose endpoints all belong to other clusters.
func (a *archiver) noEndpoint() error {
	return fmt.Errorf("%s: %w", a.endpoints.list()[0], errOtherCluster)
}

// ownSource returns the source for a base.
func (a *archiver) ownSource(ctx context.Context) (snapshot.Source, error) {
	a.probe(ctx)
	src := a.Source
	src.Endpoints = a.endpoints.serving()
	if len(src.Endpoints) == 0 {
		return src, a.noEndpoint()
	}
	return src, context.Cause(ctx) // the probe may have ended this attempt
}
