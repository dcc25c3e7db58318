package browse

import (
	"regexp"
	"slices"
	"strings"
)

// Filter selects rows by their texts, in any case.
type Filter struct {
	text    string
	pattern *regexp.Regexp // nil if the text is no regular expression
	inverse bool
}

// NewFilter returns a filter for the rows that contain a text, or match it as a regular expression. After "!", it selects
// the other rows. An empty text selects all.
func NewFilter(text string) Filter {
	text, inverse := strings.CutPrefix(text, "!")
	pattern, _ := regexp.Compile("(?i)" + text) // the user may still be typing it
	return Filter{strings.ToLower(text), pattern, inverse && text != ""}
}

// Selects reports whether the filter selects a row with these cells.
func (f Filter) Selects(cells ...string) bool {
	return f.text == "" || f.inverse != slices.ContainsFunc(cells, func(cell string) bool {
		return strings.Contains(strings.ToLower(cell), f.text) || f.pattern != nil && f.pattern.MatchString(cell)
	})
}
