package etcd

import (
	"cmp"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// fewKeys is a number of keys that etcd counts in less time than a further request takes.
const fewKeys = 4096

// Pager divides a read of many keys into pages whose cost for etcd does not grow with the number
// of keys behind them. It is for callers that cannot use a [Reader], because they need each
// response or skip keys. The zero value reads all keys.
type Pager struct {
	from, end string // of what is left; empty for no bound
	left      int64  // at most so many keys are still to come
	last      int64  // keys on the last page
	window    *window
	isDone    bool
}

// NewPager returns a Pager for the keys in [from, end).
func NewPager(from, end string) *Pager { return &Pager{from: from, end: end} }

// Next returns the next page that has keys, or an empty one at the end. get must read up to limit
// keys of the range [from, end).
func (p *Pager) Next(limit int64, get func(from, end string) (*clientv3.GetResponse, error)) (*clientv3.GetResponse, error) {
	const noBound = "\x00"
	for !p.isDone {
		from, last := cmp.Or(p.from, noBound), cmp.Or(p.end, noBound)
		end := last
		if p.window != nil && p.left > fewKeys {
			end = string(p.window.next([]byte(from)))
		}
		page, err := get(from, end)
		if err != nil {
			return nil, err
		}
		n := len(page.Kvs)
		hasMore := page.More && n > 0
		p.from, p.isDone = end, !hasMore && end == last
		if n > 0 && string(page.Kvs[0].Key) < from {
			return nil, errOutsideRange
		}
		if hasMore {
			p.from = string(page.Kvs[n-1].Key) + "\x00"
		}
		switch {
		case p.window != nil:
			p.window.held(page.Count, limit)
		case hasMore:
			p.window, p.left = newWindow([]byte(last), page.Kvs[0].Key, page.Kvs[n-1].Key), page.Count
		}
		p.left, p.last = p.left-int64(n), int64(n)
		if n > 0 || p.isDone {
			return page, nil
		}
	}
	return &clientv3.GetResponse{}, nil
}

// Seek makes the next page begin at key, which may be on the last page or behind it.
func (p *Pager) Seek(key string) {
	p.from, p.isDone, p.left = key, false, p.left+p.last
}
