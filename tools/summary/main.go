// Command summary ends the report of a test run with what gotestsum does not give: the reasons of the skipped tests, the
// totals, and the failed tests for a second try. It reads the output of "go test -json"; the script run calls both programs.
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
	flag.StringVar(&opts.failedFile, "failed", "", "list the failed tests in this file, if a second run can repeat them alone")
	flag.Parse()
	if err := summarize(os.Stdin, os.Stdout, opts); err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}
