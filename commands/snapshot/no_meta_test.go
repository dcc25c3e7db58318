package snapshot_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

// A command that reads the whole file complains about the SHA-256 at its end instead.
func TestAFileWithoutMetaPagesIsRefusedAtOnce(t *testing.T) {
	t.Parallel()
	data, err := os.ReadFile(clitest.MixedKeyspace)
	if err != nil {
		t.Fatal(err)
	}
	clear(data[:2*4096])
	dir := t.TempDir()
	file := filepath.Join(dir, "lost.db")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		line, next string
		code       int
	}{
		{"verify FILE", "use another copy", 3},
		{"restore FILE --data-dir DIR/new", "snapshot rescue", 1},
		{"restore FILE --data-dir DIR/new --dry-run", "snapshot rescue", 1},
		{"copy FILE DIR/repo/", "snapshot rescue", 1},
		{"copy FILE DIR/plain.db", "snapshot rescue", 1},
	} {
		code, out, errs := clitest.Kit(t, strings.Fields("snapshot "+strings.NewReplacer("FILE", file, "DIR", dir).Replace(tc.line))...)
		if all := out + errs; code != tc.code || !strings.Contains(all, "no bbolt signature") || strings.Contains(all, "SHA-256") || !strings.Contains(errs, tc.next) {
			t.Errorf("%s: exit code %d, want %d and %q\n%s", tc.line, code, tc.code, tc.next, all)
		}
	}
}
