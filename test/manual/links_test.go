package manual_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/guide"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// headings returns the anchors of a page.
func headings(t *testing.T, path string) (anchors []string) {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, heading := range regexp.MustCompile(`(?m)^#+ (.+)$`).FindAllStringSubmatch(string(raw), -1) {
		anchors = append(anchors, guide.Anchor(heading[1]))
	}
	return anchors
}

func TestLinksLeadToPagesThatExist(t *testing.T) {
	t.Parallel()
	pages, err := filepath.Glob("../../docs/dev/*.md")
	if err != nil {
		t.Fatal(err)
	}
	pages = append(pages, guide.UserPages(t, docs)...)
	// The index of the manual lists every page, and the README every guide.
	linkedFrom := map[string]map[string]bool{"../../README.md": {}, "../../docs/README.md": {}}
	link := regexp.MustCompile(`\]\(([^)#:]*)(?:#([^)]+))?\)`) // no URLs
	for _, page := range append(pages, rootPages()...) {
		raw, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, l := range link.FindAllStringSubmatch(string(raw), -1) {
			target := page
			if l[1] != "" {
				target = filepath.Join(filepath.Dir(page), l[1])
			}
			if linked, isList := linkedFrom[page]; isList {
				linked[target] = true
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s links to a missing file: %v", page, err)
			} else if l[2] != "" && !slices.Contains(headings(t, target), l[2]) {
				t.Errorf("%s links to %s, which has no heading #%s", page, target, l[2])
			}
		}
	}
	for list, linked := range linkedFrom {
		for _, page := range pages {
			belongs := list == docs+"README.md" || filepath.Dir(page) == filepath.Clean(docs)
			if belongs && page != list && !linked[page] {
				t.Errorf("%s does not list %s", list, page)
			}
		}
	}
}

func TestNextStepsLeadToHelpTopicsThatExist(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	mention := regexp.MustCompile(`(?:see \\"([^"]+)\\" in:[^()]*)?hint\.Topic\("([^"]+)"\)`)
	found := 0
	err := filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		raw, err := os.ReadFile(path)
		for _, m := range mention.FindAllStringSubmatch(string(raw), -1) {
			found++
			section, topic := m[1], m[2]
			if code, page, _ := clitest.Run(t, "etcdkit", "help", topic); code != 0 || !strings.Contains(page, section+"\n") {
				t.Errorf("%s names the section %q of the help topic %s: exit code %d\n%s", path, section, topic, code, page)
			}
		}
		return err
	})
	if err != nil || found < 2 {
		t.Errorf("found %d help topics in next steps, %v", found, err)
	}
}

// The pages for developers name functions and tests, which a rename must not leave behind.
func TestPagesNameCodeThatExists(t *testing.T) {
	t.Parallel()
	known := identifiersBelow(t, "../..")
	file := regexp.MustCompile("`([\\w/]+/\\w+\\.go)`")
	name := regexp.MustCompile("`((?:\\w+\\.)*\\w*[a-z.][A-Z]\\w*)`")
	for _, page := range []string{"dev/architecture.md", "../CONTRIBUTING.md"} {
		raw, err := os.ReadFile(filepath.Join("../../docs", page))
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range name.FindAllStringSubmatch(string(raw), -1) {
			if slices.ContainsFunc(strings.Split(found[1], "."), func(part string) bool { return !known[part] }) {
				t.Errorf("%s names %s, which is not in the code", page, found[1])
			}
		}
		for _, found := range file.FindAllStringSubmatch(string(raw), -1) {
			if _, err := os.Stat("../../" + found[1]); err != nil {
				t.Errorf("%s names a missing file: %v", page, err)
			}
		}
	}
}

// identifiersBelow returns the words of all Go files below a folder, except those in comments.
func identifiersBelow(t *testing.T, dir string) map[string]bool {
	t.Helper()
	known := map[string]bool{}
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		raw, err := os.ReadFile(path)
		for line := range strings.Lines(string(raw)) {
			code, _, _ := strings.Cut(line, "// ")
			for word := range strings.FieldsFuncSeq(code, func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
				known[word] = true
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return known
}
