package packaging_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/internal/testing/need"
)

// runScript runs shell commands in dir, with programs replaced by functions. $SOURCE is the root
// of the repository. As in a terminal, a failed command does not stop the next one.
func runScript(t *testing.T, dir string, programs map[string]string, script string) (string, error) {
	t.Helper()
	source, err := filepath.Abs("..")
	fail(t, err)
	for name, body := range programs {
		script = name + "() (\n" + body + "\n)\nexport -f " + name + "\n" + script
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-c", script)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "SOURCE="+source, "HOME="+dir)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestTheExampleInstallsANode(t *testing.T) {
	t.Parallel()
	dir, endpoint := t.TempDir(), etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	programs := map[string]string{
		"ssh":       `bash -c "${2//\/etc\/etcdkit/$PWD/node}"`,
		"dpkg":      "true",
		"systemctl": `echo "$*"`,
		"etcdkit":   `[ "$1" = health ] || ETCDKIT_ENDPOINTS=` + endpoint + ` ETCDKIT_COMMAND_TIMEOUT=1m ETCDKIT_CONFIG=$HOME/node/config.yaml command etcdkit "$@"`,
	}
	install := func(config, nodes string) (string, error) {
		return runScript(t, dir, programs, `touch a.deb; sha256sum a.deb >etcdkit_1_SHA256SUMS; printf 'export KEY=1' >backup.env
printf '`+config+`' >config.yaml; "$SOURCE/packaging/install-on-nodes.example" a.deb config.yaml `+nodes)
	}
	valid := "repositories: {main: {url: " + dir + "/backups/}}"
	if out, err := install(valid, ""); err == nil {
		t.Errorf("success without a node:\n%s", out)
	}
	if out, err := install(valid, "cp1"); err != nil || !strings.Contains(out, "start etcdkit-verify.service") {
		t.Errorf("no backup is verified: %v\n%s", err, out)
	}
	for _, config := range []string{"repositorys: {}", "repositories: {}", "repositories: {main: {url: /dev/null/}}"} {
		if out, err := install(config, "cp1"); err == nil || read(t, filepath.Join(dir, "node/config.yaml")) != valid {
			t.Errorf("%s is installed: %v\n%s", config, err, out)
		}
	}
	if read(t, filepath.Join(dir, "node/backup.env")) != "KEY=1" {
		t.Error("the node lacks the access keys")
	}
}

func TestAnImageReplacesOnlyAnImage(t *testing.T) {
	t.Parallel()
	out, err := runScript(t, t.TempDir(), map[string]string{"go": "false"}, `touch notes; "$SOURCE/internal/tools/image/build" "$PWD" v1 linux/amd64`)
	if err == nil || !strings.Contains(out, "refusing to replace") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestTheAlertURLIsNotAnArgument(t *testing.T) {
	t.Parallel()
	out, err := runScript(t, t.TempDir(), map[string]string{"curl": `echo "$*"; grep -q /token`},
		`ALERT_URL=https://example.org/token bash "$SOURCE/packaging/systemd/on-failure.example" test`)
	if err != nil || strings.Contains(out, "/token") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestRemovalDisablesEveryUnit(t *testing.T) {
	t.Parallel()
	for _, path := range append(units(t, "*.service"), units(t, "*.timer")...) {
		if strings.Contains(read(t, path), "\n[Install]\n") && !strings.Contains(read(t, "preremove.sh"), filepath.Base(path)) {
			t.Errorf("%s stays enabled after the package is removed", path)
		}
	}
}

func TestInstallWorksWithAnyPrefix(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	out, err := runScript(t, t.TempDir(), nil, `set -ex
mkdir -p bin internal/tools docs/man "a b/opt/bin"; chmod 750 "a b/opt/bin"; touch bin/etcdkit
cp "$SOURCE"/internal/tools/{install,guides,man-pages} internal/tools; cp "$SOURCE/docs/man/etcdkit.1" docs/man
ln -s "$SOURCE"/{Makefile,completions,packaging} .
umask 077; mkdir docs/{dev,reference}; touch {CHANGELOG,CONTRIBUTING,SECURITY}.md docs/{README.md,slow.png,top.svg,reference/etcdkit.md}
make install PREFIX=/opt DESTDIR="$PWD/a b"
cd "a b/opt"
grep '^ExecStart="/opt/bin/etcdkit" ' lib/systemd/system/etcdkit-backup.service
[ "$(grep -c 1970 share/man/man1/etcdkit.1)" = 0 ]
[ "$(find * ! -perm -004)" = bin ]
[ -f share/etcdkit/docs/README.md ]`)
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
