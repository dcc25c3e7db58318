package db_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// etcd 3.4.23 sends 1,000 revisions at a time, and reports its progress before the rest.
func TestLongTheLiveHistoryOfAnOldServerIsWholeOrRefused(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	endpoint := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: reference.Etcd34}).Endpoints()[0]
	client := etcdtest.Client(t, endpoint)
	run := func(want int, args ...string) (out, errs string) {
		t.Helper()
		code, out, errs := clitest.Kit(t, append(args, "--endpoints", endpoint)...)
		if code != want {
			t.Fatalf("%q: exit code %d, want %d\n%s", args, code, want, errs)
		}
		return out, errs
	}
	write := func(key string, times int) {
		t.Helper()
		for range times {
			if _, err := client.Put(t.Context(), key, "value"); err != nil {
				t.Fatal(err)
			}
		}
	}
	wantWhole := func(source string) {
		t.Helper()
		out, _ := run(0, "db", "history", source, "/app/key", "-o", "json")
		if got := strings.Count(out, `"action"`); got != 3500 {
			t.Errorf("%s has %d of 3500 changes", source, got)
		}
	}
	write("/app/key", 3500)
	write("/app/key2", 10)
	wantWhole("live")
	run(1, "db", "history", "live", "/app/k")

	etcdtest.EnableAuth(t, client, "secret", etcdtest.User{Name: "app", Password: "secret", Prefix: "/app/"})
	if _, errs := run(4, "db", "history", "live", "/app/key", "--user", "app:secret"); !strings.Contains(errs, "snapshot save") {
		t.Errorf("a user without access to all keys gets no next step:\n%s", errs)
	}
	run(0, "auth", "disable", "--user", "root:secret", "--yes")

	write("other", 17_000)
	_, errs := run(4, "db", "history", "live", "/app/key")
	file := t.TempDir() + "/snapshot.db"
	run(0, clitest.ShellWords(strings.Replace(regexp.MustCompile(`snapshot save .*`).FindString(errs), "snapshot.db", file, 1))...)
	wantWhole(file)
}
