package snapshot_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// damagedLatest returns a repository with a good backup and two newer ones with a changed byte.
func damagedLatest(t *testing.T) (repo, good, newest string) {
	t.Helper()
	repo = t.TempDir() + "/"
	cluster := etcdtest.Start(t, embedded.Options{})
	var names []string
	for range 3 {
		etcdtest.Fill(t, etcdtest.Client(t, cluster.Endpoints()...), "k/", 100, 100)
		if code, _, errs := clitest.Kit(t, "--endpoints", cluster.Endpoints()[0], "snapshot", "save", repo); code != 0 {
			t.Fatalf("save: exit code %d\n%s", code, errs)
		}
		files, err := filepath.Glob(repo + "*/*.db")
		if err != nil || len(files) != len(names)+1 {
			t.Fatalf("found %q, %v", files, err)
		}
		for _, file := range files {
			if name := strings.TrimSuffix(file, ".db"); !strings.Contains(strings.Join(names, " "), name) {
				names = append(names, name)
			}
		}
	}
	for _, name := range names[1:] {
		content, err := os.ReadFile(name + ".db")
		if err != nil {
			t.Fatal(err)
		}
		content[len(content)/2] ^= 1
		if err := os.WriteFile(name+".db", content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return repo, names[0], names[2]
}

func TestADamagedBackupWithoutAnOlderOneHasANextStep(t *testing.T) {
	t.Parallel()
	repo, good, newest := damagedLatest(t)
	if err := os.Remove(good + ".json"); err != nil {
		t.Fatal(err)
	}
	manifests, _ := filepath.Glob(repo + "*/*.json")
	oldest := strings.TrimSuffix(manifests[0], ".json")
	if oldest == newest {
		oldest = strings.TrimSuffix(manifests[1], ".json")
	}
	code, _, errs := clitest.Kit(t, "snapshot", "restore", repo+filepath.Base(oldest), "--data-dir", filepath.Join(t.TempDir(), "d"))
	if code != 1 || !strings.Contains(errs, "etcdkit snapshot list "+repo) {
		t.Errorf("exit code %d, want 1 and a next step:\n%s", code, errs)
	}
}

// The damage of a backup that no verification has read is found during the restore. --older-ok then uses the next older one.
func TestOlderOKSkipsDamageFoundDuringTheRestore(t *testing.T) {
	t.Parallel()
	repo, good, newest := damagedLatest(t)
	for _, flags := range [][]string{nil, {"--dry-run"}} {
		dir := filepath.Join(t.TempDir(), "d")
		args := append([]string{"snapshot", "restore", repo + "latest", "--data-dir", dir}, flags...)
		code, _, errs := clitest.Kit(t, args...)
		if want := "etcdkit snapshot restore " + repo; code == 0 || !strings.Contains(errs, want) || strings.Contains(errs, "older-ok=") {
			t.Errorf("%q: exit code %d, want a failure with the command %q:\n%s", flags, code, want, errs)
		}
		if name := filepath.Base(newest); strings.Count(errs, "read "+name+": ") > 1 {
			t.Errorf("%q: the error names the backup twice:\n%s", flags, errs)
		}
		code, out, errs := clitest.Kit(t, append(args, "--older-ok")...)
		if code != 0 || strings.Count(errs, "skipped the newer backup") != 2 || !strings.Contains(errs, repository.ShortID(newest)) {
			t.Errorf("%q with --older-ok: exit code %d, want 0 and two skipped backups:\n%s", flags, code, errs)
		}
		if flags != nil && !strings.Contains(out, filepath.Base(good)) {
			t.Errorf("the plan does not restore %s:\n%s", good, out)
		}
		if _, err := os.Stat(dir); (err == nil) != (flags == nil) {
			t.Errorf("%q: the data directory: %v", flags, err)
		}
	}
}

func TestVerifyNamesTheNewerBackupsThatItSkips(t *testing.T) {
	t.Parallel()
	repo, good, newest := damagedLatest(t)
	if code, _, errs := clitest.Kit(t, "snapshot", "verify", repo, "--all"); code != 3 || !strings.Contains(errs, "save a new backup") {
		t.Fatalf("verify --all: exit code %d, want 3 and a next step\n%s", code, errs)
	}
	code, out, errs := clitest.Kit(t, "snapshot", "verify", repo, "--latest")
	if code != 0 || !strings.Contains(out, filepath.Base(good)+": OK") || !strings.Contains(errs, "skipped the newer backup "+repository.ShortID(newest)+": a verification found it damaged") {
		t.Errorf("exit code %d, want 0 and a note about %s:\n%s%s", code, newest, out, errs)
	}
	if code, _, errs := clitest.Kit(t, "snapshot", "delete", repo, repository.ShortID(newest), "--yes"); code != 5 || !strings.Contains(errs, " is DAMAGED, but newer") {
		t.Errorf("delete: exit code %d, want 5 and the state of the backup:\n%s", code, errs)
	}
}

func TestAHistoryUsesTheBackupThatIsLeft(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	do(0, "put a 1", "")
	do(0, "snapshot save DIR/r/", "")
	older, _ := filepath.Glob(dir + "/r/*/*.db")
	do(0, "put a 2", "")
	do(0, "snapshot save DIR/r/", "")
	if err := os.Remove(older[0]); err != nil {
		t.Fatal(err)
	}
	if _, out, errs := clitest.Kit(t, "db", "history", dir+"/r/", "a"); !strings.Contains(out, "REVISION") || strings.Contains(errs, "no backup in") {
		t.Errorf("want the history from the newer backup:\n%s%s", out, errs)
	}
}
