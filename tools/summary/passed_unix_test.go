//go:build unix

package main

import (
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"
)

func TestOnlyTestsThatPassedWholeInThisPackageAreSkipped(t *testing.T) {
	t.Parallel()
	const here = module + "tools/summary"
	var run strings.Builder
	for _, e := range []event{
		{Action: "pass", Package: here, Test: "TestWhole/part"},
		{Action: "pass", Package: here, Test: "TestWhole"},
		{Action: "pass", Package: here, Test: "TestSimple"},
		{Action: "skip", Package: here, Test: "TestPartly/with_a_server"},
		{Action: "pass", Package: here, Test: "TestPartly"},
		{Action: "pass", Package: module + "disk", Test: "TestElsewhere"},
		{Action: "pass", Package: here},
	} {
		fmt.Fprintf(&run, `{"Action":%q,"Package":%q,"Test":%q}`+"\n", e.Action, e.Package, e.Test)
	}
	dir := t.TempDir()
	if err := summarize(strings.NewReader(run.String()), io.Discard, options{passedDir: dir}); err != nil {
		t.Fatal(err)
	}
	got, err := exec.CommandContext(t.Context(), "./skip-passed", dir, "^TestLong", "echo", "-test.v").Output()
	if want := "-test.v -test.skip=^TestLong|^(TestWhole|TestSimple)$\n"; err != nil || string(got) != want {
		t.Errorf("the program got %q, %v; want %q", got, err, want)
	}
}
