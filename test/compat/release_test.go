//go:build compat && linux

package compat_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

const (
	module   = "github.com/etcdkit/etcdkit"
	root     = "../.."
	helpers  = "test/compat/testdata/"
	releases = "testdata/releases"
)

// A build is etcdkit at one commit.
type build struct{ source, bin string }

// today is the build of the working tree.
var today build

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	bin, err := os.MkdirTemp("", "etcdkit-compat-")
	if err == nil {
		defer os.RemoveAll(bin)
		today = build{source: root, bin: bin}
		err = today.compile(context.Background())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

func (b build) compile(ctx context.Context) error {
	_, err := output(ctx, b.source, "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", b.bin+"/", "./cmd/etcdkit", "./"+helpers+"tree")
	return err
}

// output runs a tool that must succeed.
func output(ctx context.Context, dir, tool string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, tool, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
	}
	return string(out), nil
}

func mustOutput(t *testing.T, dir, tool string, args ...string) string {
	t.Helper()
	out, err := output(t.Context(), dir, tool, args...)
	check(t, err)
	return out
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func abs(t *testing.T, path ...string) string {
	t.Helper()
	full, err := filepath.Abs(filepath.Join(path...))
	check(t, err)
	return full
}

// eachRelease runs a subtest with the folder of each release that has this file.
func eachRelease(t *testing.T, file string, test func(t *testing.T, release string)) {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(releases, "*", file))
	if err != nil || len(found) == 0 {
		t.Fatalf("no release has a file %s: %v", file, err)
	}
	for _, path := range found {
		release := abs(t, filepath.Dir(path))
		t.Run(filepath.Base(release), func(t *testing.T) {
			t.Parallel()
			test(t, release)
		})
	}
}

// readLines returns the lines of a file, without comments and empty lines.
func readLines(t *testing.T, path ...string) []string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(path...))
	check(t, err)
	return slices.DeleteFunc(strings.Split(string(raw), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

func writeLines(t *testing.T, path string, lines []string) {
	t.Helper()
	check(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o644))
}

// exceptions returns a test for the lines of records that are no promise.
func exceptions(t *testing.T) (isException func(line string) bool) {
	t.Helper()
	beginnings := readLines(t, "testdata/exceptions.txt")
	return func(line string) bool {
		return slices.ContainsFunc(beginnings, func(b string) bool { return strings.HasPrefix(line, b) })
	}
}

// A shell runs command lines of a build in a folder, and knows one cluster.
type shell struct {
	t        *testing.T
	build    build
	dir      string
	endpoint string
}

// command returns the process for a line that begins with "etcdkit".
func (s shell) command(ctx context.Context, line string) *exec.Cmd {
	words := strings.Fields(line)
	cmd := exec.CommandContext(ctx, filepath.Join(s.build.bin, words[0]), words[1:]...)
	cmd.Dir = s.dir
	host := machinetest.New(s.t)
	machinetest.Share(s.t, host, s.dir) // for --include
	cmd.Env = append(machinetest.Environ(host),
		"HOME="+s.dir, "TMPDIR="+s.t.TempDir(),
		"ETCDKIT_CONFIG=empty.yaml", "ETCDKIT_ENDPOINTS="+s.endpoint, "ETCDKIT_COMMAND_TIMEOUT=2m",
	)
	return cmd
}

func (s shell) run(line string) (code int, stdout, stderr string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*time.Minute)
	defer cancel()
	var errs bytes.Buffer
	cmd := s.command(ctx, line)
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		check(s.t, err)
	}
	return cmd.ProcessState.ExitCode(), string(out), errs.String()
}

// must runs a line that must succeed, and returns its output.
func (s shell) must(format string, args ...any) string {
	s.t.Helper()
	line := fmt.Sprintf(format, args...)
	code, stdout, stderr := s.run(line)
	if code != 0 {
		s.t.Fatalf("%s: exit code %d\n%s%s", line, code, stdout, stderr)
	}
	return stdout
}
