package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/test/support/need"
)

const module = "github.com/etcdkit/etcdkit/"

type options struct {
	isPrivileged bool // the run is meant to have all privileges
	failedFile   string
}

// An event is one line of "go test -json"; see "go doc test2json".
type event struct {
	Action  string
	Package string
	Test    string // "" if the event is about the whole package
	Output  string
}

type testID struct{ pkg, name string }

func (e event) id() testID { return testID{e.Package, e.Test} }

func (id testID) String() string { return strings.TrimPrefix(id.pkg, module) + " " + id.name }

type report struct {
	// output has the lines of the tests and packages that have not ended yet.
	output map[testID][]string

	packages       int
	failedPackages int
	hasMatch       bool // a passed package has a test that the flags select
	hasCrash       bool // a package has failed before its last test had ended
	passed         int
	failed         []testID
	skipped        map[string][]testID // by reason
}

func summarize(in io.Reader, out io.Writer, opts options) error {
	r := &report{output: map[testID][]string{}, skipped: map[string][]testID{}}
	for events := json.NewDecoder(in); events.More(); {
		var e event
		if err := events.Decode(&e); err != nil {
			return fmt.Errorf("read the events of go test: %w", err)
		}
		r.add(e)
	}
	r.printTotals(out)
	return errors.Join(r.listFailed(opts.failedFile), r.verdict(opts))
}

func (r *report) add(e event) {
	switch e.Action {
	case "output":
		r.output[e.id()] = append(r.output[e.id()], e.Output)
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endPackage(e)
		} else {
			r.endTest(e)
		}
		delete(r.output, e.id())
	}
}

func (r *report) endTest(e event) {
	switch e.Action {
	case "pass":
		r.passed++
	case "fail":
		r.failed = append(r.failed, e.id())
	case "skip":
		reason := reasonIn(r.output[e.id()])
		r.skipped[reason] = append(r.skipped[reason], e.id())
	}
}

func (r *report) endPackage(e event) {
	r.packages++
	lines := r.output[e.id()]
	switch e.Action {
	case "fail":
		r.failedPackages++
		r.hasCrash = r.hasCrash || !slices.Contains(lines, "FAIL\n") // package testing prints this line last
	case "pass":
		// A test passes even if -run selects none of its subtests, so only this text shows such a mistake.
		r.hasMatch = r.hasMatch || !strings.Contains(strings.Join(lines, ""), "[no tests to run]")
	}
}

// logged matches the first line of what a test has logged.
var logged = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*\S)`)

// reasonIn returns the last message of a skipped test.
func reasonIn(lines []string) string {
	for _, line := range slices.Backward(lines) {
		if match := logged.FindStringSubmatch(line); match != nil {
			return match[1]
		}
	}
	return "no reason given"
}

func (r *report) printTotals(out io.Writer) {
	for _, id := range r.failed {
		fmt.Fprintln(out, "failed:", id)
	}
	skipped := 0
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		tests := r.skipped[reason]
		skipped += len(tests)
		fmt.Fprintf(out, "%4d skipped: %s\n", len(tests), reason)
		fmt.Fprintf(out, "     such as %s\n", tests[0])
	}
	fmt.Fprintf(out, "%d passed, %d failed, %d skipped\n", r.passed, len(r.failed), skipped)
}

func (r *report) verdict(opts options) error {
	if r.failedPackages > 0 {
		return fmt.Errorf("%d of %d packages", r.failedPackages, r.packages)
	}
	if !r.hasMatch {
		return errors.New("no test has run: check PKG and RUN, and use make test-long for tests named TestLong")
	}
	for reason := range r.skipped {
		if opts.isPrivileged && strings.HasPrefix(reason, need.ForPrivilege) {
			return errors.New("this run must have root, namespaces and mounts, but tests were skipped for lack of them")
		}
	}
	return nil
}
