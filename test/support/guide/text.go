package guide

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// UserPages returns the guides and the hand-written pages of the reference in the directory docs.
func UserPages(t testing.TB, docs string) (pages []string) {
	t.Helper()
	for _, pattern := range []string{"*.md", "reference/*.md"} {
		found, err := filepath.Glob(filepath.Join(docs, pattern))
		if err != nil || len(found) == 0 {
			t.Fatalf("%s has no %s: %v", docs, pattern, err)
		}
		pages = append(pages, found...)
	}
	generated := regexp.MustCompile(`^(etcdkit.*|alerts|json)\.md$`)
	return slices.DeleteFunc(pages, func(page string) bool { return generated.MatchString(filepath.Base(page)) })
}

// Anchor returns the name by which a link refers to a heading.
func Anchor(title string) string {
	return strings.ReplaceAll(regexp.MustCompile(`[^\p{L}\p{N}_ -]`).ReplaceAllString(strings.ToLower(title), ""), " ", "-")
}

// Text returns a page, or for "PAGE#ANCHOR" one section with its subsections. The lines before
// the section are left empty, so that line numbers stay valid.
func Text(t testing.TB, path string) string {
	t.Helper()
	file, anchor, isSection := strings.Cut(path, "#")
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	page := string(raw)
	if !isSection {
		return page
	}
	for _, heading := range regexp.MustCompile(`(?m)^(##+) (.+)$`).FindAllStringSubmatch(page, -1) {
		if Anchor(heading[2]) == anchor {
			before, section, _ := strings.Cut(page, "\n"+heading[0]+"\n")
			for level := heading[1]; level != "#"; level = level[1:] {
				section, _, _ = strings.Cut(section, "\n"+level+" ")
			}
			return strings.Repeat("\n", strings.Count(before, "\n")+2) + section
		}
	}
	t.Fatalf("%s has no section #%s", file, anchor)
	return ""
}

// IsRun reports whether tests run a code block in this language. The blocks that cannot run in
// a test are marked "sh" if they have only commands, and "text" if they also have output.
func IsRun(language string) bool { return language == "" || language == "console" }
