//go:build unix

package bundle_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/files/bundle"
)

func sh(t *testing.T, dir, script string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// describe lists the modes, owners and contents below a folder.
func describe(t *testing.T, dir string) string {
	t.Helper()
	return sh(t, dir, `find etc | sort | while read -r f; do ls -ldn "$f" | awk '{printf "%.10s %s:%s ", $1, $3, $4}'; echo "$f $(test -d "$f" || cat "$f")"; done`)
}

// The system's tar must read a bundle, too, so that the files can be restored without this program.
func TestFilesComeBackWithTheirModesAndOwners(t *testing.T) {
	t.Parallel()
	node, twin := t.TempDir(), t.TempDir()
	const common = `umask 022; mkdir -p "etc/pki/empty directory"; chmod 751 etc; cd etc/pki; printf key >ca.key; chmod 600 ca.key; printf x >tool; chmod 755 tool
		if [ "$(id -u)" = 0 ]; then chown 4321:4322 ca.key; fi
		`
	sh(t, node, `printf linked >target; chmod 640 target; `+common+`chmod 6755 tool; ln -s ../../target link; ln -s . loop; mkfifo pipe; printf no >../other`)
	sh(t, twin, common+`printf linked >link; chmod 640 link`)
	files, omitted := bundle.Collect(os.DirFS(node), []string{"/etc/pki/ca.key", "/etc/pki/", "/etc/pki"})
	var archive bytes.Buffer
	if err := errors.Join(append(omitted, bundle.Encode(&archive, files))...); err != nil {
		t.Fatal(err)
	}
	byTar, ours := t.TempDir(), filepath.Join(t.TempDir(), "new")
	if err := os.WriteFile(filepath.Join(byTar, "files.tar"), archive.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	sh(t, byTar, "tar -xpf files.tar")
	files, err := bundle.Decode(&archive)
	if err != nil {
		t.Fatal(err)
	}
	folder, err := bundle.NewFolder(ours)
	if err != nil {
		t.Fatal(err)
	}
	if owned, err := folder.Extract(files); err != nil || !owned || folder.Close() != nil {
		t.Fatalf("owned: %t, %v", owned, err)
	}
	for _, dir := range []string{byTar, ours} {
		if got, want := describe(t, dir), describe(t, twin); got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	}
	if _, err := bundle.NewFolder(ours); !errors.Is(err, bundle.ErrNotEmpty) {
		t.Errorf("a second time: %v", err)
	}
}

func TestPathsThatCannotBeReadAreNamed(t *testing.T) {
	t.Parallel()
	node := t.TempDir()
	sh(t, node, "mkdir d; printf a >d/a; printf z >d/z; ln -s gone d/dangling; mkfifo pipe; : >d/huge")
	if err := os.Truncate(filepath.Join(node, "d/huge"), 1<<40); err != nil {
		t.Fatal(err)
	}
	files, omitted := bundle.Collect(os.DirFS(node), []string{"/missing", "/pipe", "/d"})
	if bundle.Count(files) != 2 || len(omitted) != 4 {
		t.Fatalf("%d files, omitted: %v", bundle.Count(files), omitted)
	}
	for i, want := range []string{"/missing: no such file", "/pipe: not a regular file", "/d/dangling: no such file", "/d/huge: the files exceed the limit of 64"} {
		if !strings.HasPrefix(omitted[i].Error(), want) {
			t.Errorf("got %q, want %q", omitted[i], want)
		}
	}
}

func TestOnlyFilesAndFoldersInsideTheFolderAreAccepted(t *testing.T) {
	t.Parallel()
	for _, h := range []tar.Header{
		{Name: "../up"},
		{Name: "/etc/passwd"},
		{Name: "a/../../up"},
		{Name: "./", Typeflag: tar.TypeDir},
		{Name: "link", Typeflag: tar.TypeSymlink, Linkname: "/etc"},
		{Name: "link", Typeflag: tar.TypeLink, Linkname: "/etc/passwd"},
		{Name: "disk", Typeflag: tar.TypeBlock},
		{Name: "huge", Size: 1 << 32},
		{Name: "truncated", Size: 10},
	} {
		var archive bytes.Buffer
		if err := tar.NewWriter(&archive).WriteHeader(&h); err != nil {
			t.Fatal(err)
		}
		if _, err := bundle.Decode(&archive); !errors.Is(err, bundle.ErrInvalid) {
			t.Errorf("%s of type %q: %v", h.Name, h.Typeflag, err)
		}
	}
}

func TestADiscardedFolderIsAsBefore(t *testing.T) {
	t.Parallel()
	parent := t.TempDir()
	sh(t, parent, "mkdir existing")
	for _, name := range []string{"existing", "new"} {
		folder, err := bundle.NewFolder(filepath.Join(parent, name))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := folder.Extract([]bundle.File{{Name: "a/b"}, {Name: "c"}, {Name: "c"}}); !errors.Is(err, os.ErrExist) {
			t.Errorf("a name twice: %v", err)
		}
		if err := folder.Discard(); err != nil {
			t.Error(err)
		}
	}
	if got := fmt.Sprint(strings.Fields(sh(t, parent, "find ."))); got != "[. ./existing]" {
		t.Errorf("left: %s", got)
	}
}
