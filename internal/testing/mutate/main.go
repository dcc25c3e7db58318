// Mutate changes the code of a package in many small ways, one at a time, and lists the
// changes that no test notices:
//
//	mutate [-within 30m] [-longest 5s] [-run REGEXP] [-again FILE] PACKAGE [FILE...]
//	mutate -pure "TESTFILE..." [-within 30m] [-run REGEXP] [-again FILE] PACKAGE [FILE...]
//
// The sources stay as they are: one test program contains all changes, and a variable
// selects one. Only the tests that reach a change run for it. Tests that start nothing can
// share a process, which takes seconds instead of minutes.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("mutate", flag.ContinueOnError)
	within := flags.Duration("within", 30*time.Minute, "stop after this time")
	longest := flags.Duration("longest", 5*time.Second, "leave out tests that take longer")
	pattern := flags.String("run", ".", "run only tests that match this regular expression")
	pure := flags.String("pure", "", "run only the tests of these files, all in one process; they must not start servers")
	again := flags.String("again", "", "try only the changes that this output of an earlier run lists")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() == 0 {
		return errors.New("no package given")
	}
	ctx, cancel := context.WithTimeout(ctx, *within)
	defer cancel()
	dir, err := os.MkdirTemp("", "mutate-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	pkgDir, mutants, err := build(ctx, dir, flags.Arg(0), flags.Args()[1:], strings.Fields(*pure))
	if err != nil {
		return err
	}
	if *again != "" {
		text, err := os.ReadFile(*again)
		if err != nil {
			return err
		}
		earlier := strings.Split(string(text), "\n")
		mutants = slices.DeleteFunc(mutants, func(m *mutant) bool { return !slices.Contains(earlier, m.String()) })
	}
	r := runner{dir: dir, pkgDir: pkgDir, longest: *longest}
	if *pure != "" {
		tried, err := r.tryTogether(ctx, mutants, *pattern)
		for _, m := range mutants[:tried] {
			if !m.caught {
				fmt.Fprintln(out, m)
			}
		}
		return errors.Join(printTable(out, mutants[:tried]), err)
	}
	return r.tryEach(ctx, out, mutants, *pattern)
}

// tryEach runs the tests for each change in processes of their own, and prints the results.
func (r runner) tryEach(ctx context.Context, out io.Writer, mutants []*mutant, pattern string) error {
	tests, err := r.survey(ctx, pattern)
	if err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "mutate: %d changes, %d tests\n", len(mutants), len(tests))
	for i, m := range mutants {
		m.caught = r.catches(ctx, m.number, tests)
		if ctx.Err() != nil {
			return errors.Join(printTable(out, mutants[:i]), fmt.Errorf("stopped before %d of %d changes: %w", len(mutants)-i, len(mutants), ctx.Err()))
		}
		if !m.caught {
			fmt.Fprintln(out, m)
		}
	}
	return printTable(out, mutants)
}

// printTable prints the share of the changes that tests noticed, for each file.
func printTable(out io.Writer, mutants []*mutant) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "FILE\tCHANGES\tCAUGHT\tSHARE\t")
	row := func(name string, some []*mutant) {
		caught := 0
		for _, m := range some {
			if m.caught {
				caught++
			}
		}
		fmt.Fprintf(w, "%s\t%d\t%d\t%d %%\t\n", name, len(some), caught, 100*caught/max(1, len(some)))
	}
	for rest := mutants; len(rest) > 0; { // those of a file stand together
		end := slices.IndexFunc(rest, func(m *mutant) bool { return m.file != rest[0].file })
		if end < 0 {
			end = len(rest)
		}
		row(rest[0].file, rest[:end])
		rest = rest[end:]
	}
	row("total", mutants)
	return w.Flush()
}
