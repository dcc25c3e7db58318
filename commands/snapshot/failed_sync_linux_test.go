package snapshot_test

import (
	"bytes"
	"io/fs"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/baddisk"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// The first sync of a large file runs in the background. Linux reports a failed write only to that one, so the last
// sync succeeds although the file is not on the disk.

func TestASaveFailsIfItsBackgroundSyncFails(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	etcdtest.Fill(t, s.Client, "/large/", 2000, 10_000) // the sync begins after 8 MiB
	dir := t.TempDir()
	wantFailedSync(t, clitest.Program(t, "etcdkit", s.Endpoint, "snapshot save "+dir+"/ --compress none"), `\.db\..*\.part$`, dir)
}

func TestARestoreFailsIfItsBackgroundSyncFails(t *testing.T) {
	t.Parallel()
	s, repository := clitest.NewSession(t), t.TempDir()+"/"
	s.Put("state", "first")
	s.Put("state", "second")
	if got := s.Run("snapshot", "save", repository, "--compress", "zstd"); got.Code != 0 {
		t.Fatal(got.Err)
	}
	for name, c := range map[string]struct{ flags, file string }{
		"of a stream":   {"", `/db$`},
		"to a revision": {"--to-revision 2", `/db\.new$`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			line := "snapshot restore " + repository + "latest --data-dir " + dir + "/restored " + c.flags
			wantFailedSync(t, clitest.Program(t, "etcdkit", s.Endpoint, line), c.file, dir)
		})
	}
}

// wantFailedSync fails the first sync of a file. The command must report that, and leave no file in dir.
func wantFailedSync(t *testing.T, cmd *exec.Cmd, file, dir string) {
	t.Helper()
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err := baddisk.RunWithFailedSync(t, cmd, regexp.MustCompile(file))
	if cmd.ProcessState.ExitCode() != 1 || !strings.Contains(out.String(), "input/output error") {
		t.Errorf("got %v, want exit code 1 and the error of the sync:\n%s", err, &out)
	}
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			t.Errorf("%s is left", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
