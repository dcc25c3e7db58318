package browse

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
)

// Filter selects rows by their texts, and ignores case. It is not a regular expression, because keys often contain dots and brackets.
type Filter []term

// term is one word of a filter.
type term struct {
	choices []string
	hides   bool // the rows that contain one of the choices
}

// NewFilter returns a filter for the rows that contain all words of a text. ".*" also separates words. In a word, "|" separates
// alternatives, and a leading "!" selects the rows without them. A text without words selects all.
func NewFilter(text string) (f Filter) {
	for word := range strings.FieldsSeq(strings.NewReplacer(".*", " ", " | ", "|", "! ", "!").Replace(strings.ToLower(text))) {
		var t term
		word, t.hides = strings.CutPrefix(word, "!")
		for choice := range strings.SplitSeq(word, "|") {
			if choice = strings.TrimSuffix(strings.TrimPrefix(choice, "^"), "$"); choice != "" { // a habit from other tools
				t.choices = append(t.choices, choice)
			}
		}
		if t.choices != nil {
			f = append(f, t)
		}
	}
	return f
}

// CutSelector splits the filter of a list of objects at the word -l, which a label selector follows.
func CutSelector(filter string) (words, selector string) {
	words, selector, _ = strings.Cut(" "+filter+" ", " -l ")
	return strings.TrimSpace(words), strings.TrimSpace(selector)
}

// Selects reports whether the filter selects a row with these cells. It compares them as a terminal shows them.
func (f Filter) Selects(cells ...string) bool {
	if len(f) == 0 {
		return true
	}
	row := strings.ToLower(output.Printable(strings.Join(cells, " ")))
	inRow := func(choice string) bool { return strings.Contains(row, choice) }
	return !slices.ContainsFunc(f, func(t term) bool { return slices.ContainsFunc(t.choices, inRow) == t.hides })
}
