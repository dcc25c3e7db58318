package commands

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A narrow terminal omits columns. It never omits what a person runs a command for: which things there are, in what
// state they are, since when, and why.
func TestNarrowTablesKeepWhatPeopleComeFor(t *testing.T) {
	t.Parallel()
	lists := regexp.MustCompile(`(?s)[oO]ptional\w*(?:\(\) \[\]string \{\s*return|:| :?=)\s*\[\]string\{([^}]*)\}`)
	// Here, the member is only the name inside a data directory, and the key is that of an encryption. A backup keeps its ID.
	permitted := []string{"db/rank.go: member", "secrets/view.go: KEY", "snapshot/list.go: name"}
	found := 0
	err := filepath.WalkDir(".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, list := range lists.FindAllStringSubmatch(string(source), -1) {
			found++
			for _, title := range regexp.MustCompile(`"([^"]+)"`).FindAllStringSubmatch(list[1], -1) {
				if slices.Contains([]string{"name", "key", "member", "state", "status", "age", "verified", "result", "action", "reason"}, strings.ToLower(title[1])) && !slices.Contains(permitted, filepath.ToSlash(path)+": "+title[1]) {
					t.Errorf("%s: a narrow terminal omits the column %q", path, title[1])
				}
			}
		}
		return err
	})
	if err != nil || found < 10 {
		t.Errorf("%v: found %d tables", err, found)
	}
}
