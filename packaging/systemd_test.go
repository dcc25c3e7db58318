// Package packaging_test checks the files that connect etcdkit to systemd, Kubernetes
// and Prometheus. Their command lines must be ones that etcdkit accepts.
package packaging_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/commandstest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

func units(t *testing.T, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob("systemd/" + pattern)
	if err != nil || len(paths) == 0 {
		t.Fatalf("no units match %s: %v", pattern, err)
	}
	return paths
}

func TestUnitsRunValidCommands(t *testing.T) {
	t.Parallel()
	start := regexp.MustCompile(`(?m)^ExecStart=etcdkit (.+)$`)
	for _, path := range units(t, "*.service") {
		if strings.Contains(path, "@") { // runs a script of the operator
			continue
		}
		line := start.FindStringSubmatch(read(t, path))
		if line == nil {
			t.Errorf("%s does not start etcdkit", path)
			continue
		}
		commandstest.CheckLine(t, strings.Fields(os.Expand(line[1], func(name string) string {
			return regexp.MustCompile(`(?m)^Environment=` + name + `=(.*)$`).FindStringSubmatch(read(t, path))[1]
		})))
		if strings.Contains(read(t, path), "\n[Install]\n") { // runs all the time
			continue
		}
		if _, err := os.Stat(strings.TrimSuffix(path, ".service") + ".timer"); err != nil {
			t.Errorf("%s has no timer: %v", path, err)
		}
	}
}

// unitFolder returns the root of a system that has the units and a program etcdkit.
func unitFolder(t *testing.T) (root, dir string) {
	t.Helper()
	root = t.TempDir()
	dir = filepath.Join(root, "usr/lib/systemd/system")
	if err := os.CopyFS(dir, os.DirFS("systemd")); err != nil {
		t.Fatal(err)
	}
	return root, dir
}

func TestServicesAreSandboxed(t *testing.T) {
	t.Parallel()
	analyze := need.Program(t, "systemd-analyze")
	root, _ := unitFolder(t)
	for _, path := range units(t, "*.service") {
		name := strings.Replace(filepath.Base(path), "@.", "@test.", 1)
		// The threshold is ten times the exposure level.
		out, err := exec.CommandContext(t.Context(), analyze, "security", "--offline=yes", "--threshold=29", "--no-pager", "--root="+root, name).CombinedOutput()
		if strings.Contains(string(out), "unrecognized option") {
			t.Skip("needs a systemd-analyze that can judge files")
		}
		if err != nil {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
}

func TestUnitsAreValid(t *testing.T) {
	t.Parallel()
	analyze := need.Program(t, "systemd-analyze")
	_, dir := unitFolder(t)
	args := []string{"verify"}
	for _, path := range units(t, "*.*") {
		if strings.Contains(path, "@") || filepath.Ext(path) == ".d" || filepath.Ext(path) == ".example" {
			continue
		}
		unit := filepath.Join(dir, filepath.Base(path))
		// The program need not be installed where the test runs.
		text := strings.Replace(read(t, path), "ExecStart=etcdkit ", "ExecStart=/bin/true ", 1)
		if err := os.WriteFile(unit, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, unit)
	}
	out, err := exec.CommandContext(t.Context(), analyze, args...).CombinedOutput()
	if err != nil || strings.Contains(string(out), "etcdkit-") {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
}
