package main

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestSummaryOfRealRuns(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	for name, c := range map[string]struct {
		args  string // of go test
		flags string // of the script
		env   string
		want  []string
		fails bool
	}{
		"skips":             {args: "./testdata/skips", want: []string{"PASS ", "2 skipped: needs root\n", "1 skipped: needs chromium\n", "\n2 passed, 0 failed, 3 skipped\n"}},
		"a lack of root":    {args: "./testdata/skips", flags: "-privileged", fails: true},
		"another lack":      {args: "./testdata/skips -run Browser", flags: "-privileged"},
		"a failure":         {args: "./testdata/fails", want: []string{"the cause", "testdata/fails TestFails (", "0 passed, 1 failed"}, fails: true},
		"a timeout":         {args: "./testdata/hangs -timeout 1s", want: []string{"test timed out"}, fails: true},
		"a broken build":    {args: "./testdata/broken", want: []string{"undefined: missing"}, fails: true},
		"a wrong flag":      {args: "-count=many", fails: true},
		"the slowest tests": {args: "./testdata/skips", env: "SLOWEST=5", want: []string{"testdata/skips TestPasses 0s"}},

		"a mistyped test":       {args: "./testdata/skips -run Bowser", fails: true},
		"a mistyped subtest":    {args: "./testdata/skips -run Root/three", fails: true},
		"a test in one package": {args: "./testdata/skips ./testdata/fails -run Browser"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			events, _ := exec.CommandContext(t.Context(), "go", strings.Fields("test -json -vet=off "+c.args)...).Output()
			var out strings.Builder
			script := exec.CommandContext(t.Context(), "bash", append([]string{"./run"}, strings.Fields(c.flags)...)...)
			script.Stdin, script.Stdout, script.Env = bytes.NewReader(events), &out, append(os.Environ(), "VERBOSE=", "SLOWEST=", c.env)
			if err := script.Run(); (err != nil) != c.fails {
				t.Errorf("error %v, want a failure: %t", err, c.fails)
			}
			for _, want := range c.want {
				if !strings.Contains(out.String(), want) {
					t.Errorf("the report lacks %q:\n%s", want, &out)
				}
			}
			if strings.Contains(out.String(), "of no interest") {
				t.Errorf("the report has the output of a test that did not fail:\n%s", &out)
			}
		})
	}
}

func TestOnlyOrdinaryFailuresAreListedForASecondRun(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	for args, want := range map[string]string{
		"./testdata/fails ./testdata/skips":             module + "tools/summary/testdata/fails TestFails\n",
		"./testdata/fails ./testdata/panics":            "",
		"./testdata/fails ./testdata/broken":            "",
		"./testdata/fails ./testdata/hangs -timeout 1s": "",
	} {
		events, _ := exec.CommandContext(t.Context(), "go", strings.Fields("test -json -vet=off "+args)...).Output()
		file := filepath.Join(t.TempDir(), "failed")
		err := summarize(bytes.NewReader(events), io.Discard, options{failedFile: file})
		if got, _ := os.ReadFile(file); err == nil || string(got) != want {
			t.Errorf("%s: listed %q with the error %v, want %q", args, got, err, want)
		}
	}
}
