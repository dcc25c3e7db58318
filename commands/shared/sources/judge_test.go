package sources

import (
	"errors"
	"io/fs"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

// An error of the output, such as a full disk, says nothing about the file that was read.
func TestJudgedTellsTheOutputFromTheSource(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]bool{"/dev/stdout": false, "backup.db": true} {
		err := Judged(&fs.PathError{Op: "write", Path: path, Err: syscall.ENOSPC})
		if got := errors.Is(err, cli.ErrCannotTell); got != want {
			t.Errorf("%s: cannot tell is %v, want %v", path, got, want)
		}
	}
}
