package playground_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

func TestAPlaygroundWithRealDataAdmitsOnlyItsOwner(t *testing.T) {
	t.Parallel()
	for name, login := range map[string][]string{"without authentication": nil, "with authentication": {"--user", "root:sesame"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source, backup := etcdtest.Start(t, embedded.Options{}).Endpoints()[0], filepath.Join(t.TempDir(), "backup.db")
			client := etcdtest.Client(t, source)
			if _, err := client.Put(t.Context(), "key", "MARKER"); err != nil {
				t.Fatal(err)
			}
			if login != nil {
				etcdtest.EnableAuth(t, client, "sesame")
			}
			if code, _, errs := clitest.Run(t, append([]string{"etcdkit", "snapshot", "save", backup, "--endpoints", source}, login...)...); code != 0 {
				t.Fatal(errs)
			}

			cmd := clitest.Program(t, "etcdkit", "", "playground --from "+backup)
			cmd.Env = append(cmd.Env, "TMPDIR="+t.TempDir())
			playground := pty.Start(t, 400, cmd)
			playground.Wait("Press Ctrl-C")
			address := clitest.Found(t, playground, `ETCDKIT_ENDPOINTS=(?:https://)?(\S+)`)
			if got := porttest.Listening(t, cmd.Process.Pid); !slices.Equal(got, []string{address}) {
				t.Fatalf("the playground listens at %s, want only %s", got, address)
			}
			reads := func(scheme string, flags ...string) bool {
				_, out, _ := clitest.Run(t, append([]string{"etcdkit", "get", "key", "--endpoints", scheme + address}, flags...)...)
				return strings.Contains(out, "MARKER")
			}
			ca, cert, key := clitest.Found(t, playground, `_CACERT=(\S+)`), clitest.Found(t, playground, `_CERT=(\S+)`), clitest.Found(t, playground, `_KEY=(\S+)`)
			if !reads("https://", "--cacert", ca, "--cert", cert, "--key", key) {
				t.Error("the owner cannot read with the printed variables")
			}
			if reads("http://", login...) || reads("https://", append(login, "--cacert", ca)...) {
				t.Error("a client without the certificate can read")
			}
			if info, err := os.Stat(key); err != nil || info.Mode().Perm() != 0o600 {
				t.Errorf("the key of the client is not private: %v, %v", info, err)
			}
		})
	}
}
