package everycommand_test

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestATransactionEndsAfterItsThirdList(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	for text, want := range map[string]string{
		"mod(\"a\") > \"0\"\n\n\nput a 1\n\n\nget a\n\n":     "line 7: unexpected text",
		"\r\nput a '1\r\n2'\r\n\r\n\r\nget a":                "line 6: unexpected text",
		"\nput a 1\n" + strings.Repeat("\n", 9000) + "get a": "line 9003: unexpected text",
		"mod(\"a\") > \"0\"\n":                               "add 3 empty lines",
		"\nput a 1":                                          "add a line break and 2 empty lines",
		"\nput a 1\n\nput a 2":                               "add a line break and 1 empty line at",
		"\ndel a --dry-run\n\n\n":                            "invalid txn request",
	} {
		path := filepath.Join(t.TempDir(), "txn")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		s.Stdin = file
		if got := s.Run("txn"); got.Code != 2 || !strings.Contains(got.Err, want) || s.Count(t.Context(), "a") != 0 {
			t.Errorf("%.60q: got %+v; want exit code 2, %q and no key", text, got, want)
		}
	}
	open, writer := io.Pipe()
	defer writer.Close()
	for text, want := range map[string]int{"\nput a 1\n\n\n \n": 0, "\nput a 1\n\n\nget a": 2} {
		s.Stdin = io.MultiReader(strings.NewReader(text), open)
		if got := s.Run("txn"); got.Code != want {
			t.Errorf("%q in a pipe that stays open: got %+v, want exit code %d", text, got, want)
		}
	}
}
