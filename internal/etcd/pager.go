package etcd

import (
	"cmp"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// fewKeys is a number of keys that etcd counts in less time than a further request takes.
	fewKeys = 4096
	// fewPages is a number of pages for which etcd may count all keys that are left.
	fewPages = 16
	// A page has at most longPage keys, or one of rangeParts parts of a larger range. That bounds what etcd loads
	// for large values that the client cannot foresee, also for a page of names before 3.7.
	longPage, rangeParts = 1000, 8
	// noBound is the first key, and as an end it means all keys.
	noBound = "\x00"
)

// Pager divides a read of many keys into pages of a few megabytes, whose cost for etcd does not grow with
// the number of keys behind them. It is for callers that cannot use a [Reader], because they need each
// response or skip keys. The zero value reads all keys.
type Pager struct {
	From, End string // of what is left; empty for no bound
	Limit     int64  // of each page, if the caller depends on it; 0 leaves it to the Pager

	total  int64 // keys in the range; 0 until that is known
	left   int64 // at most so many keys are still to come
	last   int64 // keys on the last page
	size   pageSize
	window *window
	isDone bool
}

// Next returns the next page that has keys, or an empty one at the end. get must read up to limit
// keys of the range [from, end). If it reads values, it should use [ForPage].
func (p *Pager) Next(get func(from, end string, limit int64) (*clientv3.GetResponse, error)) (*clientv3.GetResponse, error) {
	for !p.isDone {
		from, last := cmp.Or(p.From, noBound), cmp.Or(p.End, noBound)
		limit, full := p.limits()
		end := last
		isLong := p.left > max(fewPages*full, fewKeys)
		if isLong && p.window != nil {
			end = string(p.window.next([]byte(from)))
		}
		page, err := get(from, end, limit)
		if p.Limit == 0 && p.size.shorten(limit, err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		n := len(page.Kvs)
		hasMore := page.More && n > 0
		p.From, p.isDone = end, !hasMore && end == last
		if n > 0 && string(page.Kvs[0].Key) < from {
			return nil, errOutsideRange
		}
		if hasMore {
			p.From = string(page.Kvs[n-1].Key) + "\x00"
		}
		p.size.learn(page.Kvs)
		if p.total == 0 {
			p.total, p.left = page.Count, page.Count
		}
		switch {
		case isLong && p.window != nil:
			p.window.held(page.Count, pagesPerWindow*full)
		case isLong && hasMore:
			p.window = newWindow([]byte(last), page.Kvs[0].Key, page.Kvs[n-1].Key)
		}
		p.left, p.last = p.left-int64(n), int64(n)
		if n > 0 || p.isDone {
			return page, nil
		}
	}
	return &clientv3.GetResponse{}, nil
}

// limits returns the limit of the next page, and the one to which the pages grow.
func (p *Pager) limits() (next, full int64) {
	if p.Limit > 0 {
		return p.Limit, p.Limit
	}
	next, full = p.size.limits()
	full = min(full, max(longPage, p.total/rangeParts))
	if p.left > 0 {
		next = min(next, p.left)
	}
	return min(next, full), full
}

// Seek makes the next page begin at key, which may be on the last page or behind it.
func (p *Pager) Seek(key string) {
	p.From, p.isDone, p.left = key, false, p.left+p.last
}
