// Command summary turns the output of "go test -json" into a report for people. It prints a line for each package and
// the output of failed tests, and ends with the number of skipped tests and their reasons.
//
//	go test -json ./... | go run ./internal/testing/summary [-privileged] [-slowest N] [-passed FOLDER] [-failed FILE] [-v]
//
// It exits with 1 if a test or a build has failed, or if no test has run.
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	var opts options
	flag.BoolVar(&opts.isPrivileged, "privileged", false, "fail if a test is skipped for lack of root, namespaces or mounts")
	flag.IntVar(&opts.slowest, "slowest", 0, "list this many of the slowest tests")
	flag.StringVar(&opts.passedDir, "passed", "", "list the passed tests in this directory, for the script skip-passed")
	flag.StringVar(&opts.failedFile, "failed", "", "list the failed tests in this file, if a second run can repeat them alone")
	flag.BoolVar(&opts.isVerbose, "v", false, "also print what the passed tests have logged")
	flag.Parse()
	if err := summarize(os.Stdin, os.Stdout, opts); err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}
