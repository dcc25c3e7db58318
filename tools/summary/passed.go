package main

import (
	"os"
	"path/filepath"
	"strings"
)

// listPassed writes the names of the tests that a later run need not repeat into dir/PACKAGE/passed,
// one on each line. A test with a skipped subtest has not run whole, so it is not listed.
func (r *report) listPassed(dir string) error {
	if dir == "" {
		return nil
	}
	isPartial := map[testID]bool{}
	for _, tests := range r.skipped {
		for _, id := range tests {
			top, _, _ := strings.Cut(id.name, "/")
			isPartial[testID{id.pkg, top}] = true
		}
	}
	names := map[string][]string{} // by package
	for _, id := range r.passed {
		if !strings.Contains(id.name, "/") && !isPartial[id] {
			names[id.pkg] = append(names[id.pkg], id.name)
		}
	}
	for pkg, tests := range names {
		folder := filepath.Join(dir, strings.TrimPrefix(pkg, module))
		if err := os.MkdirAll(folder, 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(folder, "passed"), []byte(strings.Join(tests, "\n")+"\n"), 0o600); err != nil {
			return err
		}
	}
	return nil
}
