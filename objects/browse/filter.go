package browse

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
)

// Filter selects rows by their texts, and ignores case. Each word matches as it is, because keys often contain dots and
// brackets, or else as a regular expression for one cell.
type Filter []term

// term is one word of a filter.
type term struct {
	choices []string
	pattern *regexp.Regexp // nil if the word is plain text, or not a valid expression
	hides   bool           // the rows that contain one of the choices
}

// NewFilter returns a filter for the rows that contain all words of a text. ".*" also separates words. In a word, "|" separates
// alternatives, and a leading "!" selects the rows without them. A text without words selects all.
func NewFilter(text string) (f Filter) {
	for word := range strings.FieldsSeq(strings.NewReplacer(".*", " ", " | ", "|", "! ", "!").Replace(text)) {
		var t term
		word, t.hides = strings.CutPrefix(word, "!")
		choices := strings.FieldsFunc(word, func(c rune) bool { return c == '|' }) // an empty one would match every row
		for _, choice := range choices {
			t.choices = append(t.choices, strings.ToLower(choice))
		}
		if regexp.QuoteMeta(word) != word {
			t.pattern, _ = regexp.Compile("(?i)" + strings.Join(choices, "|"))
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
	return !slices.ContainsFunc(f, func(t term) bool {
		found := slices.ContainsFunc(t.choices, inRow) || (t.pattern != nil && slices.ContainsFunc(cells, func(cell string) bool {
			return t.pattern.MatchString(output.Printable(cell))
		}))
		return found == t.hides
	})
}
