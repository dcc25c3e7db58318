package main

import (
	"maps"
	"os"
	"slices"
	"strings"
)

// listFailed writes a line "PACKAGE TEST..." for each package that has failed, so that a second run can repeat only
// these tests. It writes nothing if that would not do: a package that has crashed may not have run all its tests.
func (r *report) listFailed(file string) error {
	tests := map[string][]string{} // by package
	for _, id := range r.failed {
		if !strings.Contains(id.name, "/") {
			tests[id.pkg] = append(tests[id.pkg], id.name)
		}
	}
	if file == "" || r.hasCrash || len(tests) != r.failedPackages {
		return nil
	}
	var lines strings.Builder
	for _, pkg := range slices.Sorted(maps.Keys(tests)) {
		lines.WriteString(pkg + " " + strings.Join(tests[pkg], " ") + "\n")
	}
	return os.WriteFile(file, []byte(lines.String()), 0o600)
}
