package everycommand_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

// The archiver and a restore leave such keys. The prefix is what remains of "$UNSET/".
func TestOwnKeysDoNotDisableTheGuardOfDel(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	for _, key := range []string{"/app/a", "/app/b", "etcdkit/lock/archive/1", "etcdkit/continues/1"} {
		s.Put(key, "")
	}
	for _, line := range []string{"del --prefix /", "del / etcdkit/d", "del --from-key /"} {
		if got := s.Run(strings.Fields(line)...); got.Code != 5 || !strings.Contains(got.Err, "the whole keyspace") {
			t.Fatalf("%s: %+v", line, got)
		}
	}
	if got := s.Run("del", "--prefix", "/", "--dry-run"); got.Code != 0 || !strings.Contains(got.Err, "--yes") || !strings.Contains(got.Err, "the whole keyspace") {
		t.Errorf("the dry run does not name the confirmation: %+v", got)
	}
	if got := s.Run("del", "--prefix", "/", "--dry-run", "-o", "json"); !strings.Contains(got.Out, `"confirmation":"delete 2 keys`) {
		t.Errorf("the dry run in JSON does not name the confirmation: %+v", got)
	}
	if got := s.Run("del", "--prefix", "/app/a", "--dry-run"); got.Code != 0 || got.Err != "" {
		t.Errorf("the dry run of a harmless deletion: %+v", got)
	}
	s.Want(0, "2\n", "del", "--prefix", "/", "--yes")
	s.Want(0, "1\n", "del", "--prefix", "etcdkit/lock/")
}

func TestDelWithTwoKeysAsksOnATerminal(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	for key := range strings.FieldsSeq("a b c d e f g h i") {
		s.Put(key, "")
	}
	for _, tc := range []struct {
		answer string
		left   int64
	}{{"n\n", 9}, {"y\n", 7}} {
		term := pty.Start(t, 200, clitest.Program(t, "etcdkit", s.Endpoint, "del a c"))
		term.Wait("[y/N]")
		term.Type(tc.answer)
		if text := term.End(); !strings.Contains(text, "delete 2 keys") || s.Count(t.Context(), "") != tc.left {
			t.Fatalf("after %q, want %d keys:\n%s", tc.answer, tc.left, text)
		}
	}
	for _, line := range []string{"del c e --range", "del e g --yes"} {
		if text := clitest.OnTerminal(t, 200, clitest.Program(t, "etcdkit", s.Endpoint, line)); strings.TrimSpace(text) != "2" {
			t.Errorf("%s:\n%s", line, text)
		}
	}
	s.Want(0, "2\n", "del", "g", "i") // a script
}

func TestDelWithTwoKeysWarnsWhereItCannotAsk(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	s.Put("c", "")
	for line, warnings := range map[string]int{"del a c": 1, "del a c --range": 0, "del a --prefix": 0} {
		for _, args := range [][]string{strings.Fields(line), {"txn"}} {
			s.Put("ab", "")
			s.Stdin = strings.NewReader("\n" + line + "\n\n\n")
			got := s.Run(args...)
			if got.Code != 0 || s.Count(t.Context(), "") != 1 || strings.Count(got.Err, `the whole range from "a"`) != warnings {
				t.Errorf("%s with %s: want %d warnings, got %+v", line, args[0], warnings, got)
			}
		}
	}
}
