package browse

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
)

// Filter selects rows by their texts, and ignores case. It is not a regular expression, because keys often contain dots and brackets.
type Filter struct {
	choices [][]string // a row must contain all words of one of them
	inverse bool
}

// NewFilter returns a filter for the rows that contain all words of a text. ".*" also separates words, "|" separates
// alternatives, and a leading "!" selects the other rows. A text without words selects all.
func NewFilter(text string) (f Filter) {
	text, f.inverse = strings.CutPrefix(strings.ToLower(text), "!")
	for choice := range strings.SplitSeq(text, "|") {
		choice = strings.TrimSuffix(strings.TrimPrefix(choice, "^"), "$") // a habit from other tools
		if words := strings.Fields(strings.ReplaceAll(choice, ".*", " ")); len(words) > 0 {
			f.choices = append(f.choices, words)
		}
	}
	return f
}

// Selects reports whether the filter selects a row with these cells. It compares them as a terminal shows them.
func (f Filter) Selects(cells ...string) bool {
	if len(f.choices) == 0 {
		return true
	}
	row := strings.ToLower(output.Printable(strings.Join(cells, " ")))
	lacks := func(word string) bool { return !strings.Contains(row, word) }
	return f.inverse != slices.ContainsFunc(f.choices, func(words []string) bool { return !slices.ContainsFunc(words, lacks) })
}
