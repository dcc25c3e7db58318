package need_test

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestEachLongTestSaysThatItIsOfTheSecondTier(t *testing.T) {
	t.Parallel()
	longTest := regexp.MustCompile(`(?m)^func (TestLong\w*)\(t \*testing\.T\) \{\s+(?:t\.Parallel\(\)\s+)?(need\.SecondTier\(t\))?`)
	module, found := os.DirFS("../../.."), 0
	err := fs.WalkDir(module, ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Name() == ".git" && entry.IsDir() {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(module, path)
		for _, match := range longTest.FindAllSubmatch(source, -1) {
			found++
			if match[2] == nil {
				t.Errorf("%s: %s must begin with need.SecondTier(t)", path, match[1])
			}
		}
		return err
	})
	if err != nil || found == 0 {
		t.Fatalf("found %d long tests: %v", found, err)
	}
}
