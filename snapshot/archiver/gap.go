package archiver

func (s *state) addGap() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Gaps++
}

// lose adds a gap inside the log, after which a new base is due.
func (s *state) lose() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Gaps++
	s.why = noBase
}

// loseUpTo adds a gap that ends with a revision. A new base is only due if the latest one is older than this revision.
func (s *state) loseUpTo(revision int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Gaps++
	if s.base == nil || revisionOf(s.base) < revision {
		s.why, s.lostUpTo = noBase, max(s.lostUpTo, revision)
	}
}

// startBase is called before a base is saved. That base follows all gaps so far, even if a rollback has lowered the revision.
func (s *state) startBase() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lostUpTo = 0
}

// awaitsBase reports whether the base after a gap is still missing.
func (s *state) awaitsBase() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.why == noBase
}
