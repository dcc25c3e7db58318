// Package leaks finds goroutines of etcdkit that wait for a channel or a lock which nothing can reach any more. They are
// harmless in a short command, but add up in one that runs for months.
package leaks

import (
	"fmt"
	"os"
	"regexp"
	"runtime/pprof"
	"strings"
)

// ExitCode ends a process that has leaked a goroutine. No command uses it.
const ExitCode = 99

// Check returns the exit code of a process that is about to end with code. It prints the leaked goroutines.
func Check(code int) int {
	found := Find()
	if found == nil {
		return code
	}
	fmt.Fprintf(os.Stderr, "FAIL: leaked goroutines:\n\n%s\n", strings.Join(found, "\n\n"))
	return ExitCode
}

// Find returns the stacks of the leaked goroutines that the program has started, not a test or a library.
func Find() (stacks []string) {
	var profile strings.Builder
	_ = pprof.Lookup("goroutineleak").WriteTo(&profile, 2) // a Builder never fails
	creator := regexp.MustCompile(`\ncreated by (github\.com/etcdkit/etcdkit/|sync\.|golang\.org/x/sync/)`)
	ours := regexp.MustCompile(`(?m)^github\.com/etcdkit/etcdkit/`)
	ofTests := regexp.MustCompile(`_test\.go:|/test/support/`)
	for stack := range strings.SplitSeq(profile.String(), "\n\n") {
		heading, _, _ := strings.Cut(stack, "\n")
		if strings.Contains(heading, "(leaked)") && creator.MatchString(stack) && ours.MatchString(stack) && !ofTests.MatchString(stack) {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}
