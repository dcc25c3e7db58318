package reference

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/need"
)

// Etcd34 is the server that Debian 12 and Ubuntu 24.04 ship. Path unpacks it from the package of this system, and
// installs nothing. It is not among All.
const Etcd34 Program = "etcd-3.4"

// unpack uses package lists of its own, so it needs no root, and works in an image that has none.
const unpack = `rm -rf "$0.tmp" && mkdir -p "$0.tmp/lists/partial" && cd "$0.tmp"
apt() { apt-get -qq -o Dir::State::Lists="$PWD/lists" -o Dir::Cache="$PWD" -o Debug::NoLocking=true -o APT::Sandbox::User=root "$@"; }
apt update || : # only the sources of the system matter
apt download etcd-server
dpkg -x etcd-server_*.deb files
mv files/usr/bin "$0"
rm -r "$0.tmp"`

// packagedPath skips the test on a system that does not ship etcd 3.4. A failed download fails the test.
func packagedPath(t testing.TB) string {
	t.Helper()
	need.Program(t, "apt-get")
	path, err := fetchPackaged(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	version, err := exec.CommandContext(t.Context(), path, "--version").Output()
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(version, []byte("etcd Version: 3.4.")) {
		t.Skip("needs a system whose package etcd-server has version 3.4")
	}
	return path
}

func fetchPackaged(ctx context.Context) (string, error) {
	root, err := cacheDir()
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(root, 0o755); err != nil {
		return "", err
	}
	dir := filepath.Join(root, "etcd-server")
	unlock, err := lock(ctx, dir+".lock")
	if err != nil {
		return "", err
	}
	defer unlock()
	path := filepath.Join(dir, Etcd34.Name())
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if out, err := exec.CommandContext(ctx, "sh", "-ec", unpack, dir).CombinedOutput(); err != nil {
		return "", fmt.Errorf("unpack the package etcd-server: %w\n%s", err, out)
	}
	return path, nil
}
