package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/testing/group"
)

// test is a top-level test, and the mutants whose places it reaches.
type test struct {
	name    string
	took    time.Duration
	reaches map[string]bool
}

// runner runs the tests of one package.
type runner struct {
	dir     string // contains the program
	pkgDir  string
	longest time.Duration
}

// testsPass runs tests together, and reports whether they passed in time.
func (r runner) testsPass(ctx context.Context, limit time.Duration, tests []string, env ...string) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(r.dir, "tests"), "-test.failfast", "-test.run", "^("+strings.Join(tests, "|")+")$")
	cmd.Dir, cmd.Env = r.pkgDir, append(os.Environ(), append(env, "TMPDIR="+r.dir)...) // killed tests leave files
	cmd.SysProcAttr = group.Attr()
	cmd.Cancel = func() error { return group.Kill(cmd.Process) }
	cmd.WaitDelay = time.Second
	err := cmd.Run()
	if cmd.Process != nil {
		_ = group.Kill(cmd.Process) // what a failed test left behind
	}
	return err == nil
}

// survey runs each test once, quickest first in the result. Tests that fail or take
// too long are left out.
func (r runner) survey(ctx context.Context, pattern string) ([]test, error) {
	out, err := output(ctx, filepath.Join(r.dir, "tests"), "-test.list", pattern)
	if err != nil {
		return nil, err
	}
	var tests []test
	for _, name := range strings.Fields(out) {
		if strings.HasPrefix(name, "Benchmark") {
			continue
		}
		trace := filepath.Join(r.dir, "trace")
		start := time.Now()
		if !r.testsPass(ctx, r.longest, []string{name}, "MUTANT_TRACE="+trace) {
			fmt.Fprintf(os.Stderr, "mutate: without %s, which fails or takes more than %s\n", name, r.longest)
		} else {
			reached, _ := os.ReadFile(trace) // missing if the test reaches nothing
			t := test{name, time.Since(start), map[string]bool{}}
			for _, number := range strings.Fields(string(reached)) {
				t.reaches[number] = true
			}
			tests = append(tests, t)
		}
		_ = os.Remove(trace)
	}
	slices.SortStableFunc(tests, func(a, b test) int { return int(a.took - b.took) })
	return tests, ctx.Err()
}

// catches runs the tests that reach a mutant until one fails. The quickest run
// first, and then always about as long as all before.
func (r runner) catches(ctx context.Context, mutant int, tests []test) bool {
	var batch []string
	var sum, done time.Duration
	flush := func() bool {
		names, limit := batch, 5*sum+10*time.Second
		batch, done, sum = nil, done+sum, 0
		return len(names) > 0 && !r.testsPass(ctx, limit, names, fmt.Sprintf("MUTANT=%d", mutant))
	}
	for _, t := range tests {
		if !t.reaches[fmt.Sprint(mutant)] {
			continue
		}
		batch, sum = append(batch, t.name), sum+t.took
		if sum > max(done, time.Second) && flush() {
			return true
		}
	}
	return flush()
}
