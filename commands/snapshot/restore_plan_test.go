package snapshot_test

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// What a plan prints is run later, on other machines: it names the backup that
// latest was, all numbers, and how to decrypt it, and not the proxy's password.
func TestAPlanMeansTheSameEverywhere(t *testing.T) {
	t.Parallel()
	c := etcdtest.Start(t, embedded.Options{})
	if _, err := etcdtest.Client(t, c.Endpoints()...).Put(t.Context(), "/registry/configmaps/ns/c", "k8s\x00\n\x0f\n\x02v1\x12\tConfigMap"); err != nil {
		t.Fatal(err)
	}
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	key, plain, repo := filepath.Join(dir, "key.txt"), filepath.Join(dir, "plain.db"), filepath.Join(dir, "repo")
	if err := os.WriteFile(key, []byte(identity.String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	save := func(target string, flags ...string) {
		t.Helper()
		args := append([]string{"--endpoints", c.Endpoints()[0], "snapshot", "save", target}, flags...)
		if code, _, errs := clitest.Kit(t, args...); code != 0 {
			t.Fatalf("save to %s: exit code %d\n%s", target, code, errs)
		}
	}
	save(plain)
	save(repo+"/", "--compress", "zstd", "--encrypt-to", identity.Recipient().String())
	flags := []string{"--identity", key, "--s3-proxy", "http://user:secret@127.0.0.1:1", "--s3-region", "here"}
	name := regexp.QuoteMeta(repo) + `/[0-9a-f]{16}/\d{8}T\d{6}Z-[0-9a-f]{16}-[0-9a-f]{8}`
	for what, tc := range map[string]struct{ source, want string }{
		"a file":       {plain, regexp.QuoteMeta(plain)},
		"a repository": {repo, name},
		"its latest":   {repo + "/latest", name},
	} {
		t.Run(what, func(t *testing.T) {
			target := filepath.Join(t.TempDir(), "d")
			code, out, errs := clitest.Kit(t, append([]string{"snapshot", "restore", tc.source, "--dry-run", "--data-dir", target}, flags...)...)
			out = strings.ReplaceAll(out, " \\\n  ", " ")
			lines := regexp.MustCompile(`(?m:^)# first stop etcd; .*\n\n# on m1\netcdkit snapshot restore (` + tc.want + `) .* --bump-revision 1000000000 --mark-compacted ` +
				`--move-aside --identity=` + regexp.QuoteMeta(key) + ` --s3-region=here\n# then start etcd\netcd `)
			if code != 0 || !lines.MatchString(out) {
				t.Fatalf("exit code %d, want commands like %s:\n%s%s", code, lines, out, errs)
			}
			args := strings.Fields(regexp.MustCompile(`(?m)^etcdkit snapshot restore .*`).FindString(out))[1:]
			save(repo+"/", "--compress", "zstd", "--allow-clear-text") // another latest, which the plan must not mean
			if code, _, errs := clitest.Kit(t, args...); code != 0 {
				t.Errorf("%s: exit code %d\n%s", args, code, errs)
			}
		})
	}
}

// A plan for a moment is run on other machines. The test keeps only the files that the plan names.
func TestAPlanNamesAllFilesThatNodesNeed(t *testing.T) {
	t.Parallel()
	c := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, c.Endpoints()...)
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "here")
	repo, key := filepath.Join(dir, "repo"), filepath.Join(dir, "key.txt")
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(key, []byte(identity.String()+"\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, value := range []string{"old", "new"} {
		if _, err := client.Put(t.Context(), "key", value); err != nil {
			t.Fatal(err)
		}
		if code, _, errs := clitest.Kit(t, "snapshot", "archive", repo+"/", "--once", "--encrypt-to", identity.Recipient().String(), "--endpoints", c.Endpoints()[0]); code != 0 {
			t.Fatalf("archive: exit code %d\n%s", code, errs)
		}
	}
	nodes := t.TempDir()
	code, out, errs := clitest.Kit(t, "snapshot", "restore", repo+"/@end", "--dry-run", "--identity", key, "--data-dir", filepath.Join(nodes, "m1.etcd"),
		"--name", "m1", "--initial-cluster", "m1=http://127.0.0.1:1,m2=http://127.0.0.1:2")
	if code != 0 || !strings.Contains(out, "\n# first stop etcd on all nodes") {
		t.Fatalf("exit code %d\n%s%s", code, out, errs)
	}
	elsewhere := dir + ".old"
	if err := os.Rename(dir, elsewhere); err != nil {
		t.Fatal(err)
	}
	for _, named := range regexp.MustCompile(`(?m)^#   (/.*)$`).FindAllStringSubmatch(out, -1) {
		copyNamed(t, strings.Replace(named[1], dir, elsewhere, 1), named[1])
	}
	commands := regexp.MustCompile(`(?m)^etcdkit (snapshot .*)$`).FindAllStringSubmatch(strings.ReplaceAll(out, " \\\n  ", " "), -1)
	if len(commands) != 2 {
		t.Fatalf("want two commands:\n%s", out)
	}
	for i, command := range commands {
		if code, _, errs := clitest.Kit(t, strings.Fields(command[1])...); code != 0 {
			t.Errorf("%s: exit code %d\n%s", command[1], code, errs)
		}
		member := filepath.Join(nodes, []string{"m1.etcd", "m2.etcd"}[i])
		if _, value, errs := clitest.Kit(t, "db", "get", member, "key"); strings.TrimSpace(value) != "new" {
			t.Errorf("%s has %q\n%s", member, value, errs)
		}
	}
}

// copyNamed copies a file, a folder, or the files that match a pattern.
func copyNamed(t *testing.T, from, to string) {
	t.Helper()
	files, err := filepath.Glob(from)
	if err != nil || len(files) == 0 {
		t.Fatalf("%s does not exist: %v", from, err)
	}
	for _, file := range files {
		if info, err := os.Stat(file); err != nil {
			t.Fatal(err)
		} else if info.IsDir() {
			err = os.CopyFS(to, os.DirFS(file))
			if err != nil {
				t.Fatal(err)
			}
			continue
		}
		raw, err := os.ReadFile(file)
		target := filepath.Join(filepath.Dir(to), filepath.Base(file))
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(target), 0o700), os.WriteFile(target, raw, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// In an emergency, a damaged backup must not be the end: the error has the command for the one before it.
func TestADamagedBackupLeadsToTheOneBefore(t *testing.T) {
	t.Parallel()
	c := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, c.Endpoints()...)
	dir := t.TempDir()
	for _, value := range []string{"old", "new"} {
		if _, err := client.Put(t.Context(), "key", value); err != nil {
			t.Fatal(err)
		}
		code, _, errs := clitest.Kit(t, "snapshot", "save", dir+"/repo/", "--quiet", "--endpoints", c.Endpoints()[0])
		if isNew := strings.Contains(errs, "is a new repository"); code != 0 || isNew != (value == "old") {
			t.Fatalf("save %s: exit code %d, want a warning only for the first backup\n%s", value, code, errs)
		}
	}
	files, err := filepath.Glob(dir + "/repo/*/*.db")
	if err != nil || len(files) != 2 {
		t.Fatalf("%q, %v", files, err)
	}
	for _, file := range files {
		raw, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if at := strings.LastIndex(string(raw), "new"); at >= 0 {
			raw[at] = 'N'
			if err := os.WriteFile(file, raw, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	code, _, errs := clitest.Kit(t, "snapshot", "restore", dir+"/repo/latest", "--data-dir", dir+"/m1", "--name", "m1")
	next := regexp.MustCompile(`(?m)^ +etcdkit (snapshot restore .*)$`).FindStringSubmatch(errs)
	if code != 1 || next == nil {
		t.Fatalf("exit code %d, want 1 and a command\n%s", code, errs)
	}
	if code, out, errs := clitest.Kit(t, strings.Fields(next[1])...); code != 0 {
		t.Fatalf("%s: exit code %d\n%s%s", next[1], code, out, errs)
	}
	if _, value, errs := clitest.Kit(t, "db", "get", dir+"/m1", "key"); strings.TrimSpace(value) != "old" {
		t.Errorf("restored %q, want the value of the backup before\n%s", value, errs)
	}
}

// The other nodes have their own data at the path of the source, and that may be newer.
func TestThePlanForADataDirectoryKeepsTheDataOfTheOtherNodes(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	for _, m := range cluster.Members {
		m.Stop()
	}
	dir := cluster.Members[0].DataDir
	code, out, errs := clitest.Kit(t, "snapshot", "restore", dir, "--dry-run", "--data-dir", dir, "--force")
	before, _, _ := strings.Cut(out, "# then copy")
	rename := regexp.MustCompile(`(?m)^#   (mv .*)$`).FindStringSubmatch(before)
	if code != 0 || rename == nil {
		t.Fatalf("exit code %d, and no command sets the data aside before the copy:\n%s%s", code, out, errs)
	}
	words := clitest.ShellWords(rename[1])
	if err := os.Rename(words[1], words[2]); err != nil {
		t.Fatal(err)
	}
	if kept := datadir.Generations(dir); len(kept) != 1 || kept[0] == datadir.At(dir) {
		t.Errorf("the directory has %v, want only the renamed data", kept)
	}
}
