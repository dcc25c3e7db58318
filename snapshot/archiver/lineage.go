package archiver

import (
	"context"

	"github.com/etcdkit/etcdkit/snapshot/follower"
)

// A backup can only be compared with an encrypted one by a few of its keys. The archiver knows more, because it
// has followed the cluster from one base to the next.

// continued returns the lineage that the cluster is proven to continue, or "". While the watch reconnects, a base has only the
// proof of any other backup: logged is the lineage whose archiver has its lock in the cluster.
func (s *state) continued(logged string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.following && logged != s.lineage {
		return ""
	}
	return s.lineage
}

func (s *state) lockKey() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lock
}

func (s *state) setLock(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lock = key
}

func (s *state) setFollowing(following bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.following = following
}

func (s *state) setApart(lineage string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.apart = lineage
	if s.onApart != nil {
		s.onApart(follower.ErrHistory)
	}
}

// untilApart returns a context that ends with follower.ErrHistory at the next setApart. A base that is being saved then could
// belong to either history. Only the newest of these contexts is ended.
func (s *state) untilApart(ctx context.Context) (_ context.Context, stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	s.onApart = cancel
	return ctx, func() { cancel(nil) }
}

func (s *state) apartLineage() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.apart
}
