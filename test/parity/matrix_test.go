//go:build !full && !windows

package parity_test

import "github.com/etcdkit/etcdkit/test/parity"

// wholeMatrix adds what seldom differs, where there is time for it.
const wholeMatrix = false

// sample returns every seventh line of a matrix. No matrix has rows of seven lines, so each
// column occurs.
func sample(lines []parity.Line) []parity.Line {
	var some []parity.Line
	for i := 0; i < len(lines); i += 7 {
		some = append(some, lines[i])
	}
	return some
}
