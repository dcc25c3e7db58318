package everycommand_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestAddingAnExistingNameChangesNothing(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	do := func(code int, line, want string) {
		t.Helper()
		if got := s.Run(strings.Fields(line)...); got.Code != code || !strings.Contains(got.Out+got.Err, want) {
			t.Errorf("%s: %+v, want %d and %q", line, got, code, want)
		}
	}
	authRevision := func() uint64 {
		status, err := s.Client.AuthStatus(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return status.AuthRevision
	}
	do(0, "user add alice:first --if-not-exists", "User alice created")
	do(0, "role add reader --if-not-exists -o jsonpath=created", "true")
	before := authRevision()
	for _, line := range []string{"user add alice:second", "role add reader"} {
		do(1, line, "add --if-not-exists")
		do(0, line+" --if-not-exists", "already exists; nothing was changed")
		do(0, line+" --if-not-exists -o jsonpath=created", "false")
		do(0, line+" --if-not-exists -o fields", `"Created" : false`)
		do(0, line+" --if-not-exists -o protobuf", "")
	}
	if after := authRevision(); after != before {
		t.Errorf("the revision of users and roles went from %d to %d", before, after)
	}
	if got := s.Run("role", "add", "", "--if-not-exists"); got.Code == 0 {
		t.Errorf("%+v, want that other failures remain", got)
	}
}

func TestEtcdctlLacksTheFlagsForScripts(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"lock l --wait 1s", "user add a:b --if-not-exists", "role add r --if-not-exists"} {
		out, err := clitest.Program(t, "etcdctl", "", line+" --help").CombinedOutput()
		if err == nil || !strings.Contains(string(out), "unknown flag") {
			t.Errorf("etcdctl %s: %v\n%s", line, err, out)
		}
	}
}
