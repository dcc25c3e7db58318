package usage

import "slices"

// ranking keeps those that have the largest amounts of something.
type ranking[T any] struct {
	limit  int
	amount func(T) int64
	best   []T
	least  int64 // amount of the last one, 0 until there are as many as limit
}

// enters reports whether something with this amount belongs to the best. Those with nothing
// never do.
func (r *ranking[T]) enters(amount int64) bool { return amount > r.least }

// add adds v if it belongs to the best.
func (r *ranking[T]) add(v T) {
	n := r.amount(v)
	if !r.enters(n) {
		return
	}
	i, _ := slices.BinarySearchFunc(r.best, n, func(v T, n int64) int {
		if r.amount(v) >= n {
			return -1
		}
		return 1
	})
	r.best = slices.Insert(r.best, i, v)
	r.best = r.best[:min(len(r.best), r.limit)]
	if len(r.best) == r.limit {
		r.least = r.amount(r.best[len(r.best)-1])
	}
}
