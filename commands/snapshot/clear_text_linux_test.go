package snapshot_test

import (
	"path/filepath"
	"testing"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

func TestAPersonIsAskedBeforeClearTextFollowsAnEncryptedBackup(t *testing.T) {
	t.Parallel()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	repo, endpoint := t.TempDir()+"/", etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	if code, _, errs := clitest.Kit(t, "snapshot", "save", repo, "--encrypt-to", key.Recipient().String(), "--endpoints", endpoint); code != 0 {
		t.Fatalf("exit code %d\n%s", code, errs)
	}
	for _, c := range []struct {
		command, answer string
		clear           int
	}{{"save", "n", 0}, {"archive --once", "n", 0}, {"save", "y", 1}} {
		term := pty.Start(t, 120, clitest.Program(t, "etcdkit", endpoint, "snapshot "+c.command+" "+repo))
		term.Wait("in clear text?")
		term.Type(c.answer + "\n")
		shown := term.End()
		if files, _ := filepath.Glob(repo + "*/*.db"); len(files) != c.clear {
			t.Errorf("%s, answered with %s: %q\n%s", c.command, c.answer, files, shown)
		}
	}
}
