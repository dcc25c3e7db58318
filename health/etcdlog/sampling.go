package etcdlog

import "time"

// sampler counts the messages with one text, as etcd's logger does. After 100 in a second, that keeps only 1 in 100.
type sampler struct {
	since time.Time
	count int
}

func (s *sampler) reachesLimit(t time.Time) bool {
	const limit = 100
	if t.After(s.since.Add(time.Second)) {
		*s = sampler{since: t}
	}
	s.count++
	return s.count >= limit
}
