//go:build full && !windows

package parity_test

import "github.com/etcdkit/etcdkit/test/parity"

// wholeMatrix adds what seldom differs, where there is time for it.
const wholeMatrix = true

// sample returns all lines of a matrix.
func sample(lines []parity.Line) []parity.Line { return lines }
