package snapshot_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

// Who did not read the warning of the run that found a gap finds it in the list and in the verification.
// A gap has one size: the revisions between the end of the change log and the next base. Backups inside it do not divide it.
func TestAGapInTheLogIsShown(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	repo := t.TempDir() + "/"
	archive := func() (errs string) {
		t.Helper()
		code, _, errs := clitest.Kit(t, "snapshot", "archive", repo, "--once", "--endpoints", cluster.Endpoints()[0])
		if code != 0 {
			t.Fatalf("archive: exit code %d\n%s", code, errs)
		}
		return errs
	}
	if _, err := client.Put(t.Context(), "/registry/configmaps/shop/app", clitest.ConfigMap); err != nil { // its UID proves that the history continues
		t.Fatal(err)
	}
	archive()
	last := int64(0)
	for i := range 6 {
		if i == 1 {
			archive() // the first segment
		}
		r, err := client.Put(t.Context(), "key", fmt.Sprint(i))
		if err != nil {
			t.Fatal(err)
		}
		last = r.Header.Revision
	}
	if _, err := client.Compact(t.Context(), last-2); err != nil {
		t.Fatal(err)
	}
	missing := regexp.MustCompile(`the change log lacks revisions (\d+) to (\d+), but (revisions (\d+) to \d+) can be restored`).FindStringSubmatch(archive())
	if missing == nil {
		t.Fatal("the run has not found the gap")
	}
	do := lineChecker(t, repo, cluster.Endpoints()[0])
	do(0, "snapshot list DIR", missing[1]+"-"+missing[2]+" +GAP.*in the gap, "+missing[3])
	do(3, "snapshot verify DIR --chain --quiet", missing[0]+".*has 1 gap")
	do(0, "db history DIR key --prefix", missing[0])
	do(0, "db get DIR@"+missing[4]+" key", "3")
	do(4, fmt.Sprintf("db get DIR@%d key", last-3), "is in a gap: "+missing[0])
	do(0, "snapshot restore DIR@4 --dry-run", "no sign of another history")
}

// A log can begin after the oldest backup for three reasons. Only a loss is a gap.
func TestOnlyALostBeginningOfTheLogIsAGap(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	intact := func(repo string) {
		t.Helper()
		do(0, "snapshot verify DIR/"+repo+" --chain", `\nOK: [^\n]*\netcdkit: looking for backups of [^\n]*\n$`)
		do(0, "snapshot verify DIR/"+repo+" --chain --quiet", "^$")
		if out := do(0, "snapshot list DIR/"+repo, "1 window"); strings.Contains(out, "GAP") {
			t.Errorf("%s has no gap:\n%s", repo, out)
		}
	}
	do(0, "put a 1", "")
	do(0, "snapshot save DIR/r/ --keep", "")
	for range 2 {
		do(0, "put a 2", "")
		do(0, "snapshot archive DIR/r/ --once", "")
	}
	intact("r/")
	do(0, "db history DIR/r/ a --prefix --quiet", `^REVISION[^:]*(:\d\d[^:]*)*$`)

	first, _ := filepath.Glob(dir + "/r/*/log/0*")
	do(0, "snapshot save DIR/r/", "")
	do(0, "snapshot archive DIR/r/ --once", "")
	second, _ := filepath.Glob(dir + "/r/*/log/0*")
	do(0, "put a 3", "")
	do(0, "snapshot archive DIR/r/ --once", "")
	do(0, "snapshot copy DIR/r/ DIR/pruned/", "")
	if len(first) == 0 || len(second) == len(first) {
		t.Fatalf("%q, %q; want segments before the last base", first, second)
	}
	for _, path := range second {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	do(3, "snapshot verify DIR/r/ --chain --quiet", "before backup \\w+: the change log lacks revisions 5 to 8.*has 1 gap")
	do(0, "snapshot list DIR/r/", "GAP")
	do(0, "db history DIR/r/ a --prefix --quiet", "warning: the change log lacks revisions")

	do(0, "snapshot prune DIR/pruned/ --keep-last 1", "")
	intact("pruned/")
	do(0, "snapshot copy DIR/pruned/ DIR/copy/", "")
	intact("copy/")
}

func TestADeletionOfTheOldestBaseWithItsLogIsReported(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	archive := func(flags string) {
		do(0, "put a 1", "")
		do(0, "snapshot archive DIR/r/ --once"+flags, "")
	}
	archive("")
	archive("")
	bases, _ := filepath.Glob(dir + "/r/*/2*")
	archive(" --base-every 1ms")
	segments, _ := filepath.Glob(dir + "/r/*/log/0*")
	archive("")
	do(0, "snapshot verify DIR/r/ --chain --quiet", "^$")
	do(0, "snapshot copy DIR/r/ DIR/pruned/", "")
	do(0, "snapshot prune DIR/pruned/ --keep-last 1", "")
	do(0, "snapshot verify DIR/pruned/ --chain --quiet", "^$")
	for _, path := range append(bases, segments...) {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	do(0, "snapshot verify DIR/r/ --chain --quiet", `warning: the archive before revision \d+ is missing`)
}

func TestADeletionOfAllBasesOfTheArchiverIsReported(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	do(0, "put a 1", "")
	do(0, "snapshot archive DIR/r/ --once", "")
	for _, line := range []string{"put a 2", "snapshot archive DIR/r/ --once", "snapshot save DIR/r/", "put a 3"} {
		do(0, line, "")
	}
	do(0, "snapshot archive DIR/r/ --once", "")
	do(0, "snapshot verify DIR/r/ --chain --quiet", "^$")
	manifests, _ := filepath.Glob(dir + "/r/*/2*Z-*[0-9a-f].json")
	for _, path := range manifests {
		text, err := os.ReadFile(path)
		if strings.Contains(string(text), `"base"`) {
			err = os.Remove(path)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	do(0, "snapshot verify DIR/r/ --chain --quiet", `warning: the archive before revision \d+ is missing`)
}

// The folders of killed runs can contain decrypted data.
func TestVerifyingAChainRemovesWhatAKilledRunHasLeft(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	do(0, "snapshot archive DIR/r/ --once", "")
	left := filepath.Join(dir, "etcdkit-drill-1")
	if err := errors.Join(os.Mkdir(left, 0o700), os.WriteFile(left+"/in-use", nil, 0o600), os.WriteFile(left+"/db", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	do(0, "snapshot verify DIR/r/ --chain --scratch DIR", "")
	if _, err := os.Stat(left); !os.IsNotExist(err) {
		t.Errorf("the decrypted data is still there: %v", err)
	}
}

func TestATimeWithoutALog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	var times []string
	for _, change := range []string{"put a 1", "get a", "put a 2"} {
		do(0, change, "")
		do(0, "snapshot save DIR/r/", "")
		times = append(times, time.Now().UTC().Format(time.RFC3339Nano))
	}
	const restore = "snapshot restore DIR/r/ --data-dir DIR/d --to-time "
	do(1, restore+times[1], `last backup before that time[^\n]*revision 2:.*first backup after that time[^\n]*revision 3:`)
	do(1, restore+times[2], `last backup before that time[^\n]*revision 3:`)
	out := do(0, restore+times[0]+" -o jsonpath={.dataTime.latest}", "no key has changed.*users, roles and passwords are from the time of this backup")
	do(0, "db get DIR/d a", "1")
	typed := must(time.Parse(time.RFC3339Nano, times[0]))(t)
	if said := must(time.Parse(time.RFC3339Nano, strings.TrimSpace(out)))(t); !said.Before(typed) {
		t.Errorf("the data is said to be from %s, but its backup is older than %s", said, typed)
	}
}

// After the loss of the cluster, the spool has the only copy of its last changes.
func TestTheSpoolOfALostClusterIsUploaded(t *testing.T) {
	t.Parallel()
	endpoint, repo, spool := etcdtest.Start(t, embedded.Options{}).Endpoints()[0], t.TempDir()+"/", filepath.Join(t.TempDir(), "spool")
	archive := []string{"snapshot", "archive", repo, "--once", "--cluster", "--spool", spool, "--endpoints"}
	for range 2 {
		clitest.Kit(t, append(archive, endpoint)...)
	}
	segment, _ := filepath.Glob(repo + "*/log/0*")
	folders, _ := filepath.Glob(spool + "/*")
	if len(segment) == 0 || len(folders) != 1 {
		t.Fatalf("%q, %q; want a segment and a spool", segment, folders)
	}
	for _, path := range segment {
		to := filepath.Join(folders[0], strings.TrimPrefix(path, filepath.Clean(repo)))
		if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o700), os.Rename(path, to)); err != nil {
			t.Fatal(err)
		}
	}
	code, _, errs := clitest.Kit(t, append(archive, porttest.Reserve(t))...)
	if _, err := os.Stat(segment[0]); code != 1 || err != nil {
		t.Errorf("exit code %d, %v; want 1, and the segment in the repository\n%s", code, err, errs)
	}
}

func TestASignedLogIsPruned(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	const sign = " --sign-with DIR/k.key"
	trust := " --trust " + clitest.KeyFiles(t, dir, "k")
	do(0, "put a 1", "")
	do(0, "snapshot save DIR/r/ --keep"+sign, "")
	for _, command := range []string{"archive DIR/r/ --once", "save DIR/r/", "archive DIR/r/ --once"} {
		do(0, "put a 2", "")
		do(0, "snapshot "+command+sign, "")
	}
	do(0, "snapshot copy DIR/r/ DIR/keyless/", "")
	do(0, "snapshot prune DIR/keyless/ --keep-last 1", "prune it with --sign-with")
	do(3, "snapshot verify DIR/keyless/ --chain"+trust, "pruned.json has no signature")
	do(0, "snapshot list DIR/keyless/"+trust, "pruned.json has no signature")
	do(0, "snapshot prune DIR/r/ --keep-last 1"+sign, "deleted")
	do(0, "snapshot verify DIR/r/ --chain"+trust, "OK: ")
}

// The first run stores no segment, so the prune deletes only a base.
func TestAPrunedBaseBeforeAGapIsNotALoss(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	for _, line := range []string{
		"put unchanged 1", "snapshot archive DIR/r/ --once", "put a 2", "put a 3", "put a 4", "compaction 7", "snapshot archive DIR/r/ --once",
	} {
		do(0, line, "")
	}
	do(3, "snapshot verify DIR/r/ --chain", "has 1 gap")
	do(0, "snapshot prune DIR/r/ --keep-last 1 --keep-log 1ms", "deleted")
	do(0, "snapshot verify DIR/r/ --chain --quiet", "^$")
}

// A chain is OK only if every base, every segment and the end of the change log were read.
func TestALostEndAndADamagedBaseFailTheChain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	for _, flags := range []string{"", "", " --base-every 1ms", "", ""} {
		do(0, "put a 1", "")
		do(0, "snapshot archive DIR/r/ --once"+flags, "")
	}
	for name, tc := range map[string]struct {
		pattern  string
		from, to int // of the files that match; negative from their end
		want     string
	}{
		"end":    {"log/0*", -2, 0, "the change log is damaged"},
		"newest": {"2*.db*", -1, 0, `bad +base \w+: `},
		"oldest": {"2*.db*", 0, 1, `bad +base \w+: `},
	} {
		do(0, "snapshot copy DIR/r/ DIR/"+name+"/", "")
		do(0, "snapshot verify DIR/"+name+"/ --chain --quiet", "^$")
		files, _ := filepath.Glob(dir + "/" + name + "/*/" + tc.pattern)
		if tc.from < 0 {
			tc.from, tc.to = len(files)+tc.from, len(files)
		}
		for _, path := range files[tc.from:tc.to] {
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
		}
		if out := do(3, "snapshot verify DIR/"+name+"/ --chain", tc.want); strings.Contains(out, "unless you have deleted") {
			t.Errorf("%s: the damage is also reported as a deletion:\n%s", name, out)
		}
	}
	manifests, _ := filepath.Glob(dir + "/r/*/2*.json")
	if err := os.Truncate(manifests[len(manifests)-1], 10); err != nil {
		t.Fatal(err)
	}
	do(3, "snapshot verify DIR/r/ --chain", `bad +base \w+: `)
	do(0, "snapshot list DIR/end/", "cannot be restored")
	segments, _ := filepath.Glob(dir + "/end/*/log/0*")
	for _, path := range segments {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	do(0, "snapshot age DIR/end/ --max 1h", "cannot be restored")
}

func TestTheChainReadsItsOnlyBase(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	do(0, "snapshot archive DIR/r/ --once", "")
	bases, _ := filepath.Glob(dir + "/r/*/2*.db*")
	data, err := os.ReadFile(bases[0])
	data[len(data)/2]++
	if err != nil || os.WriteFile(bases[0], data, 0o600) != nil {
		t.Fatal("cannot damage the base")
	}
	do(3, "snapshot verify DIR/r/ --chain", "the change log is damaged")
}

// A rule deletes only what it is about.
func TestARuleForTheLogAloneKeepsAllBackups(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	for range 3 {
		do(0, "put a 1", "")
		do(0, "snapshot save DIR/ --keep-log 1ms", "Pruned 0 of")
	}
	for range 3 {
		do(0, "put a 1", "")
		do(0, "snapshot archive DIR/ --once --base-every 1ms", "")
	}
	hasLog := func(rule string) bool {
		if out := do(0, "snapshot prune DIR/ --keep-log "+rule, "--keep-log alone"); regexp.MustCompile(`deleted +\d`).MatchString(out) {
			t.Fatalf("a backup was deleted:\n%s", out)
		}
		segments, _ := filepath.Glob(dir + "/*/log/*.zst")
		return len(segments) > 0
	}
	do(0, "snapshot archive DIR/ --once", "")
	archived := time.Now().Unix()
	etcdtest.Until(t, "an old log", func(context.Context) bool { return time.Now().Unix() > archived+1 })
	if !hasLog("1ms") {
		t.Error("the newest changes were deleted")
	}
	do(0, "snapshot save DIR/", "")
	manifests, _ := filepath.Glob(dir + "/*/2*.json")
	for _, path := range manifests { // without its bases, only its age protects the log
		if raw, _ := os.ReadFile(path); strings.Contains(string(raw), `"base":`) && os.Remove(path) != nil {
			t.Fatal("cannot delete", path)
		}
	}
	if !hasLog("1h") || hasLog("1ms") {
		t.Error("after a later backup, the log must stay exactly as long as the rule says")
	}
	do(0, "snapshot archive DIR/ --once", "")
	do(0, "snapshot verify DIR/ --chain", "OK: ")
}
