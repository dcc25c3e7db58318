package manual_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

// The floors in docs/dev/architecture.md have every top-level folder with code, and its tables no folder that is not there.
func TestTheArchitectureIsTheTreeItself(t *testing.T) {
	t.Parallel()
	raw, err := os.ReadFile("../../docs/dev/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	repository := os.DirFS("../..")
	told := map[string]bool{}
	for _, row := range regexp.MustCompile("(?m)^(?:\\| \\w+ )?\\| (`.*?`) \\|").FindAllStringSubmatch(string(raw), -1) {
		for _, name := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(row[1], -1) {
			for _, folder := range expandBraces(name[1]) {
				told[folder] = true
				if _, err := fs.Stat(repository, folder); err != nil {
					t.Errorf("it has %s: %v", folder, err)
				}
			}
		}
	}
	err = fs.WalkDir(repository, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && ((strings.HasPrefix(entry.Name(), ".") && name != ".") || entry.Name() == "testdata"):
			return fs.SkipDir
		case path.Ext(name) != ".go":
			return nil
		}
		if dir, _, _ := strings.Cut(name, "/"); !told[dir] {
			t.Errorf("it does not have %s", dir)
			told[dir] = true // one error for each folder
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// expandBraces turns "a/{b,c}" into "a/b" and "a/c".
func expandBraces(name string) (folders []string) {
	parent, children, _ := strings.Cut(strings.TrimSuffix(name, "}"), "{")
	for child := range strings.SplitSeq(children, ",") {
		folders = append(folders, parent+child)
	}
	return folders
}
