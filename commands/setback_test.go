package commands_test

import (
	"os"
	"regexp"
	"testing"

	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
)

func TestAClusterThatLostItsDataDoesNotHideItsBackups(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	do := lineChecker(t, t.TempDir(), servers.Endpoints()[0])
	do(0, "snapshot archive DIR/r/ --once", "")
	do(0, "put late kept", "")
	do(0, "snapshot archive DIR/r/ --once", "")
	earlier := regexp.MustCompile(`(\S+)\n$`).FindStringSubmatch(do(0, "snapshot list DIR/r/ -o name", ""))[1]
	servers.Members[0].Kill()
	if err := os.RemoveAll(servers.Members[0].DataDir); err != nil {
		t.Fatal(err)
	}
	servers.Start()
	empty := regexp.MustCompile(`ID (\w{8})`).FindStringSubmatch(do(0, "snapshot save DIR/r/", "lost their data"))[1]

	advice := "earlier history reached revision 5.*restore \\S+/r/" + earlier + " --plan --to-revision 5"
	do(0, "snapshot list DIR/r/", "warning: .*"+advice)
	for _, source := range []string{"DIR/r/", "DIR/r/latest", "DIR/r/@end"} {
		do(5, "snapshot restore --data-dir DIR/refused "+source, "is empty.*"+advice)
		do(4, "db get "+source+" late", "is empty.*"+advice)
	}
	do(0, "snapshot restore --plan DIR/r/"+empty, "")
	do(0, "snapshot restore --to-revision 5 --data-dir DIR/d DIR/r/"+earlier, "")
	do(0, "db get DIR/d late", "kept")

	do(0, "put a 1", "")
	do(0, "snapshot save DIR/r/", "")
	do(0, "snapshot restore DIR/r/latest --quiet --data-dir DIR/new", "warning: .*ends at revision 2.*"+advice)
	for range 3 {
		do(0, "put a 1", "")
	}
	do(0, "snapshot save DIR/r/", "")
	do(0, "db get DIR/r/latest a --quiet", `^[a1\s]*$`)
}
