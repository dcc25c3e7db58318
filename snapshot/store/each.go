package store

import (
	"cmp"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// AtOnce is the number of independent requests that are sent side by side.
const AtOnce = 16

// Each calls do with the numbers from 0 to n-1, in this order, and up to AtOnce side by side. The first call runs alone, because
// it finds out what the store supports, and whether it answers. No call begins after one has failed. Each returns the error of the
// lowest number.
func Each(n int, do func(i int) error) error {
	errs := make([]error, n)
	var failed atomic.Bool
	var g errgroup.Group
	g.SetLimit(AtOnce)
	for i := 0; i < n && !failed.Load(); i++ {
		g.Go(func() error {
			if failed.Load() {
				return nil
			}
			errs[i] = do(i)
			if errs[i] != nil {
				failed.Store(true)
			}
			return nil
		})
		if i == 0 {
			_ = g.Wait() // the errors are in errs
		}
	}
	_ = g.Wait()
	return cmp.Or(errs...)
}
