package archiver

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
}

func (s *state) apartLineage() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.apart
}
