package snapshot_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// An existing file or repository with the same name comes first.
func TestAShortIDNamesOneBackup(t *testing.T) {
	t.Parallel()
	do := lineChecker(t, t.TempDir(), etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	save := func() (file, id string) {
		do(0, "put a 1", "")
		m := regexp.MustCompile(`\S+-(\w{8})\.db`).FindStringSubmatch(do(0, "snapshot save DIR/bk/", ""))
		return m[0], m[1]
	}
	first, id := save()
	latest, _ := save()
	for _, line := range []string{"snapshot show DIR/bk/ID", "snapshot verify DIR/bk/ ID", "snapshot copy DIR/bk/ DIR/20260131/ ID", "db info DIR/bk/ID", "snapshot show DIR/20260131"} {
		do(0, strings.ReplaceAll(line, "ID", id), id)
	}
	do(0, "snapshot list DIR/bk/ -o jsonpath={.backups[*].id}", id)
	do(0, "snapshot save DIR/other/ -o jsonpath={.id}", `(?m)^[0-9a-f]{8}`)
	do(0, "db history DIR/bk/"+id+" a", "")
	do(0, "snapshot restore --dry-run DIR/bk/"+id, regexp.QuoteMeta("restore "+strings.TrimSuffix(first, ".db")))
	do(0, "snapshot restore --dry-run DIR/bk/ "+id, id)
	do(2, "snapshot prune --keep-last 1 DIR/bk/"+id, "names one backup")
	do(1, "snapshot show DIR/bk/00000000", "no such backup")

	data, err := os.ReadFile(latest)
	if err != nil {
		t.Fatal(err)
	}
	data[len(data)/2]++
	if err := os.WriteFile(latest, data, 0o600); err != nil {
		t.Fatal(err)
	}
	do(3, "snapshot verify DIR/bk/", "only the latest.*snapshot verify .*bk/ "+id)

	twin := regexp.MustCompile(`\d{8}T(.*)\.db`).ReplaceAllString(first, "20200101T$1.json")
	if err := os.WriteFile(twin, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	do(1, "snapshot restore --dry-run DIR/bk/"+id, "ambiguous")
}

// A clone looks like a successor, and its backups would hide that those of production have stopped. Checks therefore never follow a
// new cluster by themselves.
func TestTheFirstBackupOfAnotherClusterWarns(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, first := range []string{"^$", "warning: .*--cluster-id"} {
		do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
		do(0, "snapshot save DIR/ --quiet", first)
		do(0, "snapshot save DIR/ --quiet", "^$")
	}
}

func TestEncryptedBackupsWithoutProofArePrunedQuietly(t *testing.T) {
	t.Parallel()
	do := lineChecker(t, t.TempDir(), etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	for range 3 {
		do(0, "put a 1", "")
		do(0, "snapshot save DIR/ --keep-last 1 --quiet --encrypt-to age19lz59kx45qm78hl8pugtf34kht5saujs2m4j6vcnkadazf328fuqhqkjed", "^$")
	}
	if names := strings.Fields(do(0, "snapshot list DIR/ -o name", "")); len(names) != 1 {
		t.Errorf("got %q, want one backup", names)
	}
	if shown := do(0, "snapshot show DIR/", ""); strings.Contains(shown, "lineage") {
		t.Errorf("show prints:\n%s", shown)
	}
}

// Deleting by name protects what pruning protects, and the start of a change log. The checks are repeated after the confirmation.
func TestDeletingABackupAsksAndProtects(t *testing.T) {
	t.Parallel()
	do := lineChecker(t, t.TempDir(), etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	save := func(flags string) string {
		do(0, "put a 1", "")
		return regexp.MustCompile(`ID (\w{8})`).FindStringSubmatch(do(0, "snapshot save DIR/ "+flags, ""))[1]
	}
	do(1, "snapshot save DIR/ --no-create", "no repository")
	do(0, "snapshot archive DIR/ --once", "")
	base := regexp.MustCompile(`Z-\w{16}-(\w{8})`).FindStringSubmatch(do(0, "snapshot list DIR/", ""))[1]
	do(0, "put a 1", "")
	do(0, "snapshot archive DIR/ --once", "")
	kept, plain := save("--keep"), save("--no-create")
	do(0, "snapshot archive DIR/ --once", "") // saves a base
	newest := save("")
	for id, reason := range map[string]string{base: "the change log needs", kept: "--keep", newest: "newest good backup"} {
		do(5, "snapshot delete --yes DIR/ "+plain+" "+id, reason)
	}
	do(2, "snapshot delete --yes DIR/", "missing ID")
	for _, line := range []string{"delete DIR/ deadbeef", "show DIR/ deadbeef", "show DIR/deadbeef"} {
		do(1, "snapshot "+line, "etcdkit snapshot list '?/")
	}
	for _, suffix := range []string{".." + newest, ".json.minisig"} {
		do(1, "snapshot delete --yes DIR/ "+plain+suffix, "no such backup")
	}
	do(5, "snapshot delete --force DIR/"+plain, "requires --yes")
	do(0, "snapshot delete --dry-run DIR/"+plain, "would delete")
	do(0, "snapshot delete --yes DIR/"+plain, "deleted backup "+plain)
	do(1, "snapshot show DIR/"+plain, "no such backup")
	do(0, "snapshot delete --yes --force DIR/ "+newest, "warning: .*newest")
	do(0, "snapshot verify DIR/ --chain --quiet", "^$")
}

// The directory of a repository can have a name that looks like a cluster ID.
func TestARepositoryMayBeNamedLikeACluster(t *testing.T) {
	t.Parallel()
	const repo = "DIR/5c47de5f796af050"
	do := lineChecker(t, t.TempDir(), etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	do(0, "put a saved", "")
	name := regexp.MustCompile(`[^\s/]+-\w{8}\.db`).FindString(do(0, "snapshot save "+repo+"/", ""))
	name = strings.TrimSuffix(name, ".db")
	for _, source := range []string{repo, repo + "/latest", repo + "/" + name} {
		plan := do(0, "snapshot restore --dry-run "+source, "")
		pinned := regexp.MustCompile(`restore (\S+` + regexp.QuoteMeta(name) + `)`).FindStringSubmatch(plan)
		if pinned == nil {
			t.Fatalf("the plan for %s does not name the backup %s:\n%s", source, name, plan)
		}
		do(0, "db get "+pinned[1]+" a", "saved")
	}
}
