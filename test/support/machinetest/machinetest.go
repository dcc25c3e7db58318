// Package machinetest gives each test a machine of its own, so that no test reads or changes the one on which it runs.
package machinetest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/leaks"
)

// Variable names the machine of a process. It is here for tests that have a type called machine.
const Variable = machine.Variable

// New returns a machine that is empty, apart from the given files. The user of the test owns it, and so administers it.
func New(t testing.TB, files ...fstest.MapFS) machine.Root {
	t.Helper()
	dir := t.TempDir()
	for _, tree := range files {
		must(t, os.CopyFS(dir, tree))
		for name, file := range tree {
			if file.Mode&fs.ModeSymlink == 0 {
				must(t, os.Chtimes(filepath.Join(dir, name), file.ModTime, file.ModTime)) // a zero time changes nothing
			}
		}
	}
	return machine.Root(dir)
}

// Share shows directories of the test on a machine, at the same paths. The machine's settings can then name them.
func Share(t testing.TB, root machine.Root, dirs ...string) {
	t.Helper()
	for _, dir := range dirs {
		must(t, os.MkdirAll(filepath.Dir(root.Path(dir)), 0o755))
		must(t, os.Symlink(dir, root.Path(dir)))
	}
}

// Environ returns the variables that put a process of etcdkit on a machine, and keep it from the metadata service of AWS.
func Environ(root machine.Root) []string {
	return []string{machine.Variable + "=" + root.Path("/"), "AWS_EC2_METADATA_DISABLED=true"}
}

// ForgetOperator removes from this process the variables with which its user reaches clusters and stores. Libraries such
// as that of AWS read them directly, and other programs inherit them. Call it in TestMain.
func ForgetOperator() {
	ofOperator := regexp.MustCompile(`^(ETCDKIT_|ETCDCTL_|ETCDUTL_|ETCD_|AWS_|AZURE_|KUBECONFIG$)`)
	ofTests := regexp.MustCompile(`^ETCDKIT_(TEST|PARITY|REFERENCE)_`)
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); ofOperator.MatchString(name) && !ofTests.MatchString(name) {
			_ = os.Unsetenv(name) // it fails only for an invalid name
		}
	}
	var none machine.Root
	for name, value := range map[string]string{
		machine.Variable:              none.Path("/"),
		"AWS_CONFIG_FILE":             none.Path("/config"),
		"AWS_SHARED_CREDENTIALS_FILE": none.Path("/credentials"),
		"AWS_EC2_METADATA_DISABLED":   "true",
	} {
		_ = os.Setenv(name, value) // as above
	}
}

// Main is the TestMain of a package whose tests use a store, or start etcdctl.
func Main(m *testing.M) {
	ForgetOperator()
	os.Exit(leaks.Check(m.Run()))
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
