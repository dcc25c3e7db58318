package main

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

//go:embed pure.txt
var pureMain string

// keepTests leaves only some test files in the program, which makes it small, and adds a
// TestMain that tries many changes in one process.
func keepTests(pkgDir, pkgName string, names []string, overlay map[string]string, write func(path, text string) error) error {
	files, err := filepath.Glob(filepath.Join(pkgDir, "*_test.go"))
	if err != nil {
		return err
	}
	for _, path := range files {
		if !slices.Contains(names, filepath.Base(path)) {
			overlay[path] = "" // as if it did not exist
		}
	}
	return write(filepath.Join(pkgDir, "mutant_main_test.go"), "package "+pkgName+"\n"+pureMain)
}

// tryTogether tries many changes in one process. A change that ends the process is caught,
// and another process continues with the next one. It returns how many it has tried.
func (r runner) tryTogether(ctx context.Context, mutants []*mutant, pattern string) (tried int, err error) {
	answers := filepath.Join(r.dir, "answers")
	for tried < len(mutants) {
		var numbers strings.Builder
		for _, m := range mutants[tried:] {
			fmt.Fprint(&numbers, m.number, " ")
		}
		_ = os.Remove(answers)
		r.testsPass(ctx, 24*time.Hour, nil, // the program chooses the tests
			"MUTANTS="+numbers.String(), "MUTANT_ANSWERS="+answers, "MUTANT_TESTS="+pattern)
		if ctx.Err() != nil {
			return tried, ctx.Err()
		}
		text, _ := os.ReadFile(answers) // missing if the program did not start
		if !strings.HasPrefix(string(text), "begun\n") {
			return tried, fmt.Errorf("the tests cannot run in one process: %s", text)
		}
		for answer := range strings.Lines(string(text)) {
			if answer == "begun\n" {
				tried++
			}
			mutants[tried-1].caught = answer != "missed\n"
		}
	}
	return tried, nil
}
