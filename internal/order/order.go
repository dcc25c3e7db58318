// Package order sorts slices with little machine code.
//
// The compiler copies slices.SortFunc for each element type, which adds about 25 KB to the program each time. These
// functions share one copy, but are slower. Code that sorts all keys of a database uses package slices.
package order

import (
	"iter"
	"slices"
	"sort"
)

// Sort sorts s like [slices.SortStableFunc].
func Sort[S ~[]E, E any](s S, compare func(a, b E) int) {
	sort.SliceStable(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
}

// Sorted collects and sorts values like [slices.SortedStableFunc].
func Sorted[E any](values iter.Seq[E], compare func(a, b E) int) []E {
	s := slices.Collect(values)
	Sort(s, compare)
	return s
}

// TrueLast compares two conditions like cmp.Compare: false comes first.
func TrueLast(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
