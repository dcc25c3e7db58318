package need_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// onlyAtNight are the packages that start goroutines, but that the race step of CI leaves to the nightly make test-race.
var onlyAtNight = map[string]string{
	"commands":                 onlyAResult,
	"commands/snapshot":        "its one goroutine draws the progress of the archiver, and its tests take minutes",
	"commands/kube":            onlyAResult,
	"commands/shared/logfiles": noTests,
	"commands/playground":      "its goroutines only run a member or the traffic, and close a channel at the end",
	"commands/top":             onlyAResult,
	"health/maintain":          onlyAResult,
}

const (
	onlyAResult = "its goroutines only send their results through a channel"
	noTests     = "it has no tests of its own"
)

func TestTheRaceStepHasEachPackageThatStartsGoroutines(t *testing.T) {
	t.Parallel()
	module := os.DirFS("../../..")
	inStep, starting := racedPackages(t, module), packagesWithGoroutines(t, module)
	if len(starting) == 0 {
		t.Fatal("found no package that starts a goroutine")
	}
	for _, dir := range slices.Sorted(maps.Keys(starting)) {
		if !slices.Contains(inStep, "./"+dir) && onlyAtNight[dir] == "" {
			t.Errorf("%s starts a goroutine: add ./%s to SHARING in the Makefile", starting[dir], dir)
		}
	}
	for dir := range onlyAtNight {
		if starting[dir] == "" || slices.Contains(inStep, "./"+dir) {
			t.Errorf("%s needs no exception: remove it from onlyAtNight", dir)
		}
	}
}

func racedPackages(t *testing.T, module fs.FS) []string {
	t.Helper()
	makefile, err := fs.ReadFile(module, "Makefile")
	if err != nil {
		t.Fatal(err)
	}
	joined := strings.ReplaceAll(string(makefile), "\\\n", " ")
	return strings.Fields(regexp.MustCompile(`(?m)^SHARING = .*`).FindString(joined))
}

// packagesWithGoroutines returns the directories of the program that start goroutines, each with one file that does.
func packagesWithGoroutines(t *testing.T, module fs.FS) map[string]string {
	t.Helper()
	found := map[string]string{}
	err := fs.WalkDir(module, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "test", "tools"}, name):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(module, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		if err == nil && file.Name.Name != "main" && startsGoroutine(file) {
			found[path.Dir(name)] = name
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// startsGoroutine also knows the functions of sync, errgroup, time and context that start one.
func startsGoroutine(file *ast.File) bool {
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.GoStmt:
			return true
		case *ast.SelectorExpr:
			if slices.Contains([]string{"Go", "TryGo", "AfterFunc"}, node.Sel.Name) {
				return true
			}
		}
	}
	return false
}
