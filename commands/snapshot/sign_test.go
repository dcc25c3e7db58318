package snapshot_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// A manifest that is right about the bytes, and of another cluster, is refused by
// restore and verify.
func TestAFileOfAnotherClusterIsRefused(t *testing.T) {
	t.Parallel()
	s, dir := clitest.NewSession(t), t.TempDir()
	file := filepath.Join(dir, "backup.db")
	if got := s.Run("snapshot", "save", file, "--label", "a=b"); got.Code != 0 {
		t.Fatalf("%+v", got)
	}
	raw, err := os.ReadFile(file + ".json")
	if err != nil {
		t.Fatal(err)
	}
	changed := regexp.MustCompile(`"memberID": "[0-9a-f]+"`).ReplaceAll(raw, []byte(`"memberID": "00000000000000ff"`))
	if err := os.WriteFile(file+".json", changed, 0o600); err != nil {
		t.Fatal(err)
	}
	data := filepath.Join(dir, "m1")
	for _, tc := range []struct {
		args []string
		code int
	}{{[]string{"verify", file}, 3}, {[]string{"restore", file, "--data-dir", data}, 1}} {
		got := s.Run(append([]string{"snapshot"}, tc.args...)...)
		if got.Code != tc.code || !strings.Contains(got.Out+got.Err, "member 00000000000000ff") {
			t.Errorf("%q: %+v", tc.args, got)
		}
	}
	if _, err := os.Stat(data); !os.IsNotExist(err) {
		t.Errorf("the refused restore left %s: %v", data, err)
	}
}

// From the flags and the configuration to each command that has to refuse.
func TestBackupsAreSignedAndTrusted(t *testing.T) {
	t.Parallel()
	s, dir := clitest.NewSession(t), t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	ours, other := clitest.KeyFiles(t, dir, "ours"), clitest.KeyFiles(t, dir, "other")
	repo, file := in("repo")+"/", in("backup.db")
	config := "repositories:\n  main:\n    url: " + repo + "\n    signWith: " + in("ours.key") + "\n    trust: [" + ours + "]\n"
	if err := os.WriteFile(in("config.yaml"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	newData := func() string { return filepath.Join(t.TempDir(), "m1") }
	for _, tc := range []struct {
		args string
		code int
		says string
	}{
		{"snapshot save @main", 0, ""},
		{"snapshot save " + file + " --sign-with " + in("ours.key"), 0, ""},
		{"snapshot verify @main", 0, ""},
		{"snapshot verify " + repo + " --trust " + ours, 0, "the result is not recorded"},
		{"snapshot verify " + repo + " --trust " + other, 4, "is signed with key"},
		{"snapshot verify " + file + " --trust " + in("ours.pub"), 0, ""},
		{"snapshot verify " + file + " --trust " + in("other.pub"), 3, ""},
		{"snapshot list @main", 0, ""},
		{"snapshot age @main --max 1h --verified-max 1h", 0, ""},
		{"snapshot age " + repo + " --max 1h --trust " + other, 3, "is ignored"},
		{"snapshot show " + repo + " --trust " + other, 1, "not signed by a trusted key"},
		{"snapshot prune @main --keep-last 1", 0, ""},
		{"snapshot copy @main " + in("copy") + "/", 0, ""},
		{"snapshot age " + in("copy") + "/ --max 1h --trust " + ours, 0, ""},
		{"snapshot restore @main/latest --data-dir " + newData(), 0, ""},
		{"snapshot restore " + repo + "latest --trust " + other + " --data-dir " + newData(), 1, "not signed by a trusted key"},
		{"snapshot restore " + file + " --trust " + ours + " --data-dir " + newData(), 0, ""},
		{"snapshot restore " + file + " --trust " + other + " --data-dir " + newData(), 1, "not signed by a trusted key"},
		{"snapshot restore " + in("copy") + "/latest --dry-run --name m1 --trust " + ours + " --data-dir " + newData(), 0, ""},
		{"secrets scan " + file + " --trust " + ours, 4, "no Kubernetes objects"},
		{"secrets scan " + file + " --trust " + other, 4, "not signed by a trusted key"},
		// A new backup takes the signature of the old one away.
		{"snapshot save " + file, 0, ""},
		{"snapshot restore " + file + " --trust " + ours + " --data-dir " + newData(), 1, "has no manifest"},
		{"snapshot save " + file + " --label a=b", 0, ""},
		{"snapshot restore " + file + " --trust " + ours + " --data-dir " + newData(), 1, "has no signature"},
		{"snapshot save @main --sign-with " + in("other.key"), 2, "--trust does not include the --sign-with key"},
		{"snapshot save " + repo + " --trust " + ours, 2, "--trust requires --sign-with"},
		{"snapshot save - --sign-with " + in("ours.key"), 2, "a pipe does not store"},
		{"snapshot save " + repo + " --sign-with " + in("ours.pub"), 2, "not a minisign secret key"},
		{"snapshot save " + repo + " --sign-with " + in("none"), 2, "no such file"},
		{"snapshot list " + repo + " --trust " + in("none"), 2, "a public key begins with RW"},
		{"snapshot list " + repo + " --trust " + in("ours.key"), 2, "not a minisign public key"},
	} {
		args := append(strings.Fields(tc.args), "--config", in("config.yaml"))
		got := s.Run(args...)
		if got.Code != tc.code || !strings.Contains(got.Err, tc.says) {
			t.Errorf("%s: %+v; want %d with %q", tc.args, got, tc.code, tc.says)
		}
		if strings.Contains(tc.args, "--dry-run") && !strings.Contains(got.Out, "--trust="+ours) {
			t.Errorf("the plan leaves out whose signature counts: %s", got.Out)
		}
	}
}

func TestAURLWorksOnAMachineWithoutTheSigningKeyOfItsRepository(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	for _, settings := range []string{"signWith: DIR/absent.key", "signWith: DIR/absent.key, trust: [DIR/ours.pub]", "trust: [DIR/ours.pub]"} {
		dir := t.TempDir()
		clitest.KeyFiles(t, dir, "ours")
		check(t, os.WriteFile(dir+"/c.yaml", []byte(strings.ReplaceAll("repositories: {main: {url: DIR/repo/, "+settings+"}}", "DIR", dir)), 0o600))
		do := lineChecker(t, dir, endpoint)
		do(2, "snapshot save @main --config DIR/c.yaml", "--sign-with")
		do(0, "snapshot save DIR/repo/ --quiet --config DIR/c.yaml", "warning: .*sign")
		if strings.HasPrefix(settings, "signWith") {
			do(0, "snapshot verify DIR/repo/ --config DIR/c.yaml", "warning: .*neither signs nor checks")
			do(0, "snapshot prune DIR/repo/ --keep-last 1 --config DIR/c.yaml", "warning: .*neither signs nor checks")
		}
	}
}
