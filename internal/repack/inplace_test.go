package repack

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// halfOverwritten returns the old pages "abcd" of one byte each, of which two are overwritten.
func halfOverwritten(t *testing.T) *overwritten {
	t.Helper()
	create := func(name, content string) *os.File {
		f, err := os.Create(filepath.Join(t.TempDir(), name))
		if err == nil {
			t.Cleanup(func() { f.Close() })
			_, err = f.WriteString(content)
		}
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	return &overwritten{Files: Files{Old: create("old", "..cd"), Spare: create("spare", "ab"), InUse: new(mvccdb.PageSet)}, pageSize: 1, edge: 2}
}

func TestOneReadCanSpanBothFiles(t *testing.T) {
	t.Parallel()
	f, got := halfOverwritten(t), make([]byte, 3)
	if n, err := f.ReadAt(got, 1); err != nil || string(got[:n]) != "bcd" {
		t.Errorf("got %q and %v, want bcd", got[:n], err)
	}
	f.Spare.Close()
	if _, err := f.ReadAt(got, 1); !errors.Is(err, os.ErrClosed) {
		t.Errorf("got %v, want the error of the spare file", err)
	}
	f.Old.Close()
	if failed, ok := errors.AsType[*os.PathError](f.save(2, 1)); !ok || failed.Op != "read" {
		t.Errorf("got %v, want the error of the old file", failed)
	}
}

func TestNewPagesAreNeverReleased(t *testing.T) {
	t.Parallel()
	for first, want := range []string{"spare 0+2;", "spare 1+1;old 2+1;", "old 2+2;"} {
		f, got := halfOverwritten(t), ""
		f.Release = func(file *os.File, offset, size int64) {
			got += fmt.Sprintf("%s %d+%d;", filepath.Base(file.Name()), offset, size)
		}
		if f.release(mvccdb.Run{First: uint64(first), Count: 2}); got != want {
			t.Errorf("two pages from %d: released %q, want %q", first, got, want)
		}
	}
}
