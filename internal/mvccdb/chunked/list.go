// Package chunked has a list for millions of small values.
package chunked

// size is the number of values in a chunk.
const size = 4096

// List is a list that grows without copying its values. A slice needs more than
// twice its memory whenever it grows. The zero value is empty.
type List[T any] struct {
	chunks []*[size]T
	count  int
}

// Len returns the number of values.
func (l *List[T]) Len() int { return l.count }

// At returns the value at an index.
func (l *List[T]) At(i int) *T { return &l.chunks[uint(i)/size][uint(i)%size] }

// Append adds a value, and returns its place.
func (l *List[T]) Append(value T) *T {
	if l.count == len(l.chunks)*size {
		l.chunks = append(l.chunks, new([size]T))
	}
	l.count++
	last := l.At(l.count - 1)
	*last = value
	return last
}
