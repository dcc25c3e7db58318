package etcd

import (
	"cmp"
	"errors"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

const (
	// maxPageBytes is the largest page that the client accepts, which needs three times that to decode it. A page aims at half of it.
	maxPageBytes = 16 << 20
	// pairOverhead is about the size of a pair without its key and value.
	pairOverhead = 24
	// headPairs is how many pairs the first request returns. That is enough for a
	// small range, and takes little memory for a large one.
	headPairs = 16
	// growth is the factor by which a page may be longer than the last one.
	growth = 32
	// maxPagePairs limits a page, because etcd builds it even if the client refuses it.
	maxPagePairs = 10_000
	// largeValue is the largest value that is expected: a full Secret of 1 MiB, with its metadata.
	largeValue = 1<<20 + 64<<10
)

// pageSize decides how many pairs the next page has, for all readers.
//
// etcd limits a page only by its number of keys, and tells their size only by sending them. So the limit follows the latest
// values, and the client refuses a page that turns out too large. That page has large values somewhere. Until they are read,
// a page is so short that etcd builds at most 2.5 times the range, even if the page has nothing but large values.
type pageSize struct {
	maxBytes int64 // the largest page that is accepted, if it is not maxPageBytes
	grown    int64 // the limit if the values are small; 0 before the first page
	pair     int64 // the size of the latest pairs
	isSlow   bool  // a page has not arrived in time

	read, wasted           int64 // the bytes of the accepted pages, and of the refused ones
	heavyPairs, heavyBytes int64 // what is still to be read of a refused page
}

// limits returns the limit of the next page, and the one to which the pages grow.
func (s *pageSize) limits() (next, full int64) {
	maxBytes := cmp.Or(s.maxBytes, maxPageBytes)
	full = min(maxBytes/2/max(s.pair, 1), maxPagePairs)
	if s.heavyPairs > 0 && s.heavyBytes > maxBytes/2 {
		mayWaste := (s.read+s.heavyBytes)*3/2 - s.wasted
		full = min(full, max(mayWaste, maxBytes)/largeValue)
	}
	next = min(full, cmp.Or(s.grown, headPairs))
	if s.heavyPairs > 0 {
		next = min(next, s.heavyPairs)
	}
	return max(next, 1), max(full, 1)
}

// learn takes the pairs of a page.
func (s *pageSize) learn(kvs []*mvccpb.KeyValue) {
	n := int64(len(kvs))
	if n == 0 {
		return
	}
	all, latest := sizeOf(kvs), min(n, headPairs)
	s.pair = max(all/n, sizeOf(kvs[n-latest:])/latest)
	s.read, s.heavyBytes, s.heavyPairs = s.read+all, s.heavyBytes-all, s.heavyPairs-n
	if s.isSlow {
		s.grown += n/4 + 1
	} else {
		s.grown = max(s.grown, growth*n)
	}
}

// shorten learns from the error of a page with a limit, and reports whether a shorter page can arrive.
func (s *pageSize) shorten(limit int64, err error) bool {
	bytes, accepted := refusedBytes(err)
	switch {
	case limit <= 1:
		return false
	case bytes > 0:
		s.maxBytes, s.wasted, s.pair = accepted, s.wasted+bytes, bytes/limit
		if s.heavyPairs <= 0 || bytes > s.heavyBytes {
			s.heavyPairs, s.heavyBytes = limit, bytes
		}
	case errors.Is(err, errSlowPage):
		s.isSlow, s.grown = true, max(limit/8, 1)
	default:
		return false
	}
	return true
}

func sizeOf(kvs []*mvccpb.KeyValue) (sum int64) {
	for _, kv := range kvs {
		sum += int64(len(kv.Key) + len(kv.Value) + pairOverhead)
	}
	return sum
}
