// Package need skips the tests that a run does not want, or that the machine cannot run.
//
// CONTRIBUTING.md explains the tiers of the tests.
//
// The reason of a skip says what the test lacks, and not what it checks, so that the summary of a run can count the tests
// for each reason.
package need

import (
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// ForPrivilege begins the reason of each skip for lack of root, namespaces or mounts.
const ForPrivilege = "needs root"

// FirstTier skips the test under -short. The helpers that start a server or build a program call it, so a test
// calls it only if it does such slow things by itself.
func FirstTier(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("left out by -short")
	}
}

// SecondTier skips the test unless -run has selected it. Each test with a name that begins with TestLong calls it.
func SecondTier(t testing.TB) {
	t.Helper()
	FirstTier(t)
	if flag.Lookup("test.run").Value.String() == "" {
		t.Skip("belongs to the second tier: make test-long")
	}
}

// Root skips the test for an ordinary user.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip(ForPrivilege)
	}
}

// Networks skips the test unless it can set up network namespaces.
func Networks(t testing.TB) {
	t.Helper()
	FirstTier(t)
	Root(t)
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip(ForPrivilege + ", and ip from iproute2")
	}
}

// A Privilege is something that the kernel gives only to root, and in a container not even to root.
type Privilege string

// The privileges that tests use.
const (
	Namespaces  Privilege = "namespaces"
	Mounts      Privilege = "mounts"
	LoopDevices Privilege = "loop devices"
)

// Granted skips the test if the attempt to use a privilege has failed with err.
func Granted(t testing.TB, p Privilege, err error) {
	t.Helper()
	if err == nil {
		return
	}
	Root(t)
	t.Skipf("%s with %s: %s", ForPrivilege, p, strings.Join(strings.Fields(err.Error()), " "))
}

// Program returns the path of an installed program, and skips the test if there is none.
func Program(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skipf("needs %s, which is not in PATH", name)
	}
	return path
}
