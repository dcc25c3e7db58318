// Package sorting sorts short lists with little code.
package sorting

import "sort"

// Stable is slices.SortStableFunc, which adds about 9 kB to the binary for each type of element. All types share the
// code of this one, which is slower, so a list that grows with the keys of a cluster should use the other.
func Stable[T any](list []T, compare func(a, b T) int) {
	sort.SliceStable(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
}
