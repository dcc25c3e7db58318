package manual_test

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/etcdkit/etcdkit/test/support/guide"
)

// The manual is read as plain text on nodes. Only tables, code and a single long word may be wider than the terminal.
func TestGuidesAreReadableInATerminal(t *testing.T) {
	t.Parallel()
	for _, page := range append(guide.UserPages(t, docs), rootPages()...) {
		text := guide.Text(t, page)
		if markup := regexp.MustCompile(`<a id|<!-- not run`).FindString(text); markup != "" {
			t.Errorf("%s contains %q; see \"Write the docs\" in CONTRIBUTING.md", page, markup)
		}
		inCode := false
		for i, line := range strings.Split(text, "\n") {
			content := strings.TrimSpace(line)
			if strings.HasPrefix(content, "```") {
				inCode = !inCode
			}
			canWrap := !inCode && !strings.HasPrefix(content, "|") && strings.Contains(content, " ")
			if width := utf8.RuneCountInString(line); canWrap && width > 80 {
				t.Errorf("%s:%d has %d columns, want at most 80", page, i+1, width)
			}
		}
	}
}
