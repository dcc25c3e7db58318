package snapshot_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// --supersede requires the lineage, because a flag without a value could stay in a job and hide the next loss.
func TestAClusterThatLostItsDataDoesNotHideItsBackups(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	do := lineChecker(t, t.TempDir(), servers.Endpoints()[0])
	do(0, "snapshot archive DIR/r/ --once", "")
	for range 10 {
		do(0, "put late kept", "")
	}
	do(0, "snapshot archive DIR/r/ --once", "")
	earlier := regexp.MustCompile(`(\S+)\n$`).FindStringSubmatch(do(0, "snapshot list DIR/r/ -o name", ""))[1]
	loseData := func() {
		servers.Members[0].Kill()
		if err := os.RemoveAll(servers.Members[0].DataDir); err != nil {
			t.Fatal(err)
		}
		servers.Start()
	}
	loseData()
	empty := regexp.MustCompile(`ID (\w{8})`).FindStringSubmatch(do(3, "snapshot save DIR/r/", "lost their data"))[1]

	advice := "earlier history reached revision 14.*restore \\S+/r/" + earlier[len(earlier)-8:] + " --dry-run --to-revision 14"
	do(0, "snapshot list DIR/r/", "warning: .*"+advice)
	for _, source := range []string{"DIR/r/", "DIR/r/latest", "DIR/r/@end"} {
		do(5, "snapshot restore --data-dir DIR/refused "+source, "earlier history reached revision 14.*"+earlier[len(earlier)-8:]+" [^\n]*--to-revision.14")
		do(4, "db get "+source+" late", "is empty.*"+advice)
	}
	checks := []string{"snapshot age DIR/r/ --quiet", "snapshot verify DIR/r/ --quiet", "snapshot verify DIR/r/ --all --quiet"}
	for _, check := range checks {
		do(3, check, "has lost data.*"+advice+`.*--supersede \w{16}`)
	}
	do(0, "snapshot verify DIR/r/"+earlier, "")
	do(0, "snapshot restore --dry-run DIR/r/"+empty, "")
	do(0, "snapshot restore --to-revision 14 --data-dir DIR/d DIR/r/"+earlier, "")
	do(0, "db get DIR/d late", "kept")

	// The archiver writes its lock to the empty cluster.
	do(0, "snapshot archive DIR/r/ --once", "")
	do(5, "snapshot restore --data-dir DIR/refused DIR/r/@end", "refusing to restore @end.*"+earlier[len(earlier)-8:]+" [^\n]*--to-revision=14.*for the end anyway")
	do(1, "db history DIR/r/ late --prefix", "ignored the change log from")

	for range 8 {
		do(0, "put a 1", "")
	}
	do(3, "snapshot save DIR/r/", "")
	do(5, "snapshot restore DIR/r/latest --quiet --data-dir DIR/new", "gone back to 11.*--to-revision=14")
	do(0, "db get DIR/r/latest a --quiet", "warning: .*gone back to 11.*"+advice)
	do(3, "snapshot age DIR/r/ -w json", `"ok": ?false`)
	do(0, "snapshot copy DIR/r/ DIR/twice/", "")

	// One save accepts the new start for all later backups. A copy leaves the repository as it is.
	do(0, "snapshot copy DIR/r/ DIR/accepted/", "")
	lineage := regexp.MustCompile(`"lineage": ?"(\w+)"`).FindStringSubmatch(do(0, "snapshot show DIR/r/"+earlier+" -w json", ""))[1]
	do(3, "snapshot save DIR/accepted/ --supersede 0123", "--supersede 0123 has no effect")
	do(3, "snapshot age DIR/accepted/", "--supersede "+lineage)
	do(0, "snapshot save DIR/accepted/ --skip-unchanged --supersede "+lineage, "^Saved")
	do(0, "snapshot save DIR/accepted/", "")
	for _, check := range append(checks, "snapshot restore DIR/r/latest --quiet --data-dir DIR/quiet") {
		do(0, strings.Replace(check, "DIR/r/", "DIR/accepted/", 1), "^$")
	}

	for range 3 {
		do(0, "put a 1", "")
	}
	do(3, "snapshot save DIR/r/", "gone back to 1,.*"+advice) // a higher revision brings no write back
	do(0, "snapshot save DIR/r/ --supersede "+lineage, "")
	do(0, "db get DIR/r/latest a --quiet", `^[a1\s]*$`)
	do(0, "snapshot age DIR/r/", "")

	// An accepted loss does not hide the next one.
	do(0, "snapshot save DIR/accepted/", "")
	loseData()
	do(3, "snapshot save DIR/accepted/ --supersede "+lineage, "ANOTHER HISTORY")
	do(3, "snapshot age DIR/accepted/", "has lost data")

	// After two losses, the advice skips the short history between them.
	do(3, "snapshot save DIR/twice/", "ANOTHER HISTORY")
	do(3, "snapshot age DIR/twice/", strings.Replace(advice, "/r/", "/twice/", 1))
}

func TestListMarksAnEarlierHistoryAndCallsNoPrunedLogAGap(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	do := lineChecker(t, t.TempDir(), servers.Endpoints()[0])
	archive := func() {
		for range 3 {
			do(0, "put a 1", "")
			do(0, "snapshot archive DIR/r/ --once", "")
		}
	}
	archive()
	servers.Members[0].Kill()
	if err := os.RemoveAll(servers.Members[0].DataDir); err != nil {
		t.Fatal(err)
	}
	servers.Start()
	archive()
	do(3, "snapshot save DIR/r/", "has lost data")
	archive()
	do(0, "snapshot prune DIR/r/ --keep-last 1", "deleted +log of")
	do(0, "snapshot list DIR/r/ -w json", `"earlierHistory": ?true`)
	if out := do(0, "snapshot list DIR/r/", ""); strings.Contains(out, "GAP") || strings.Count(out, "good, earlier history") != 1 {
		t.Errorf("list says:\n%s", out)
	}
}
