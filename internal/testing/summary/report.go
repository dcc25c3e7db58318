package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/testing/need"
)

const module = "github.com/etcdkit/etcdkit/"

type options struct {
	isPrivileged bool // the run is meant to have all privileges
	slowest      int
	passedDir    string
	failedFile   string
	isVerbose    bool // print what passed tests have logged, too
}

// An event is one line of "go test -json"; see "go doc test2json".
type event struct {
	Action  string
	Package string
	Test    string // "" if the event is about the whole package
	Output  string
	Elapsed float64 // seconds
}

type testID struct{ pkg, name string }

func (e event) id() testID { return testID{e.Package, e.Test} }

func (id testID) String() string { return strings.TrimPrefix(id.pkg, module) + " " + id.name }

type report struct {
	out       io.Writer
	isVerbose bool

	// output has the lines of the tests and packages that have not ended yet.
	output map[testID][]string

	packages       int
	failedPackages int
	hasMatch       bool // a passed package has a test that the flags select
	hasCrash       bool // a package has failed before its last test had ended
	passed         []event
	failed         []testID
	skipped        map[string][]testID // by reason
}

func summarize(in io.Reader, out io.Writer, opts options) error {
	r := &report{out: out, isVerbose: opts.isVerbose, output: map[testID][]string{}, skipped: map[string][]testID{}}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			fmt.Fprintln(out, lines.Text())
			continue
		}
		r.add(e)
	}
	r.printSlowest(opts.slowest)
	r.printTotals()
	return errors.Join(lines.Err(), r.listPassed(opts.passedDir), r.listFailed(opts.failedFile), r.verdict(opts))
}

func (r *report) add(e event) {
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") {
			r.output[e.id()] = append(r.output[e.id()], e.Output)
		}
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
		r.passed = append(r.passed, e)
		if r.isVerbose {
			r.print(e.id())
		}
	case "fail":
		r.failed = append(r.failed, e.id())
		r.print(e.id())
	case "skip":
		reason := reasonIn(r.output[e.id()])
		r.skipped[reason] = append(r.skipped[reason], e.id())
	}
}

func (r *report) endPackage(e event) {
	r.packages++
	lines := r.output[e.id()]
	switch {
	case e.Action == "fail":
		r.failedPackages++
		r.hasCrash = r.hasCrash || !slices.Contains(lines, "FAIL\n") // package testing prints this line last
		r.printUnfinished(e.Package)
		r.print(e.id())
	case e.Action == "pass":
		last := "" // "ok", with the time
		if len(lines) > 0 {
			last = lines[len(lines)-1]
		}
		fmt.Fprint(r.out, last)
		// A test passes even if -run selects none of its subtests, so only this line shows such a mistake.
		r.hasMatch = r.hasMatch || !strings.Contains(last, "[no tests to run]")
	}
}

// printUnfinished prints the tests that a panic or a timeout has kept from ending. One of them has the stack traces.
func (r *report) printUnfinished(pkg string) {
	byName := func(a, b testID) int { return cmp.Compare(a.name, b.name) }
	for _, id := range slices.SortedFunc(maps.Keys(r.output), byName) {
		if id.pkg == pkg && id.name != "" {
			fmt.Fprintf(r.out, "--- UNFINISHED: %s\n", id.name)
			r.print(id)
		}
	}
}

func (r *report) print(id testID) { fmt.Fprint(r.out, strings.Join(r.output[id], "")) }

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

func (r *report) printSlowest(n int) {
	tests := slices.DeleteFunc(slices.Clone(r.passed), func(e event) bool { return strings.Contains(e.Test, "/") })
	slices.SortFunc(tests, func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	for _, e := range tests[:min(n, len(tests))] {
		fmt.Fprintf(r.out, "%6.1f s  %s\n", e.Elapsed, e.id())
	}
}

func (r *report) printTotals() {
	fmt.Fprintln(r.out)
	for _, id := range r.failed {
		fmt.Fprintln(r.out, "failed:", id)
	}
	skipped := 0
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		tests := r.skipped[reason]
		skipped += len(tests)
		fmt.Fprintf(r.out, "%4d skipped: %s\n", len(tests), reason)
		fmt.Fprintf(r.out, "     such as %s\n", tests[0])
	}
	fmt.Fprintf(r.out, "%d passed, %d failed, %d skipped\n", len(r.passed), len(r.failed), skipped)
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
