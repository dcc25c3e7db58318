package etcdtest

import (
	"cmp"
	"context"
)

// Expiring returns a context that ends with [context.DeadlineExceeded] when expire is called. With it, a request times
// out after a condition, and not after a time that a busy machine may need to get there.
func Expiring(parent context.Context) (ctx context.Context, expire func()) {
	ended, cancel := context.WithCancel(parent)
	return expiring{context.WithoutCancel(parent), parent.Err, ended.Done()}, cancel
}

// expiring has only the values of its parent, because derived contexts would otherwise take their error from there.
type expiring struct {
	context.Context
	parentErr func() error
	done      <-chan struct{}
}

func (e expiring) Done() <-chan struct{} { return e.done }

func (e expiring) Err() error {
	select {
	case <-e.done:
		return cmp.Or(e.parentErr(), context.DeadlineExceeded)
	default:
		return nil
	}
}
