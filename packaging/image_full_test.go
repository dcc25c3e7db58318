//go:build full && linux

package packaging_test

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// blob is a reference to another file of an OCI layout.
type blob struct{ Digest string }

func readBlob(t *testing.T, image string, b blob, v any) {
	t.Helper()
	if err := json.Unmarshal([]byte(read(t, blobPath(image, b))), v); err != nil {
		t.Fatal(err)
	}
}

func blobPath(image string, b blob) string {
	return filepath.Join(image, "blobs", strings.Replace(b.Digest, ":", "/", 1))
}

// unpack extracts the only platform of an image, and returns how it starts.
func unpack(t *testing.T, image, into string) (program string, env []string) {
	t.Helper()
	var index, platforms struct{ Manifests []blob }
	if err := json.Unmarshal([]byte(read(t, filepath.Join(image, "index.json"))), &index); err != nil {
		t.Fatal(err)
	}
	readBlob(t, image, index.Manifests[0], &platforms)
	var manifest struct {
		Config blob
		Layers []blob
	}
	readBlob(t, image, platforms.Manifests[0], &manifest)
	for _, layer := range manifest.Layers {
		unpackLayer(t, blobPath(image, layer), into)
	}
	var config struct {
		Config struct {
			Entrypoint, Env []string
			User            string
		}
	}
	readBlob(t, image, manifest.Config, &config)
	if user := config.Config.User; user != "65532:65532" {
		t.Errorf("the image starts as user %q", user)
	}
	return config.Config.Entrypoint[0], config.Config.Env
}

func unpackLayer(t *testing.T, path, into string) {
	t.Helper()
	file, err := os.Open(path)
	fail(t, err)
	defer file.Close()
	content, err := gzip.NewReader(file)
	fail(t, err)
	for r := tar.NewReader(content); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		fail(t, err)
		name := filepath.Join(into, h.Name)
		switch h.Typeflag {
		case tar.TypeDir:
			fail(t, os.Mkdir(name, h.FileInfo().Mode().Perm()))
		case tar.TypeSymlink:
			fail(t, os.Symlink(h.Linkname, name))
		default:
			content, err := io.ReadAll(r)
			fail(t, err)
			fail(t, os.WriteFile(name, content, h.FileInfo().Mode().Perm()))
		}
	}
}

// The image contains all that a backup needs, runs without root, and is reproducible.
func TestTheImageTakesABackup(t *testing.T) {
	t.Parallel()
	build := func(name string) (image, digest string) {
		image = filepath.Join(t.TempDir(), name)
		cmd := exec.CommandContext(t.Context(), "tools/image/build", image, "v1.2.3", "linux/"+goarch(t))
		cmd.Dir = ".."
		out, err := cmd.Output()
		fail(t, err)
		return image, string(out)
	}
	image, digest := build("first")
	if _, again := build("second"); digest == "" || again != digest {
		t.Errorf("a second build has digest %q instead of %q", again, digest)
	}
	root := t.TempDir()
	program, env := unpack(t, image, root)
	if !strings.Contains(read(t, filepath.Join(root, "usr/share/doc/etcdkit/THIRD_PARTY_NOTICES.md")), "go.etcd.io/bbolt") {
		t.Error("the image lacks the licenses of its modules")
	}
	run := func(program string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Env, cmd.Dir = env, "/tmp"
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Chroot: root, Cloneflags: syscall.CLONE_NEWUSER,
			UidMappings: []syscall.SysProcIDMap{{ContainerID: 65532, HostID: os.Getuid(), Size: 1}},
			GidMappings: []syscall.SysProcIDMap{{ContainerID: 65532, HostID: os.Getgid(), Size: 1}},
		}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s %q: %v\n%s", program, args, err, out)
		}
		return string(out)
	}
	if out := run(program, "version"); !strings.Contains(out, "v1.2.3") {
		t.Errorf("version: %s", out)
	}
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	run(program, "snapshot", "save", "/tmp/backup.db", "--endpoints="+endpoint)
	if out := run("/usr/bin/etcdutl", "snapshot", "status", "/tmp/backup.db", "-w", "json"); !strings.Contains(out, `"revision"`) {
		t.Errorf("status: %s", out)
	}
	env = append(env, "TZ=Asia/Tokyo")
	run(program, "snapshot", "save", "/tmp/backups/", "--endpoints="+endpoint)
	if out := run(program, "snapshot", "list", "/tmp/backups/"); !strings.Contains(out, " JST") {
		t.Errorf("TZ is ignored: %s", out)
	}
}

func goarch(t *testing.T) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "env", "GOARCH").Output()
	fail(t, err)
	return strings.TrimSpace(string(out))
}
