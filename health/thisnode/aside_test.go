package thisnode

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestOldDataIsOfferedOnlyBesideNewerData(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(name string) {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte("abc"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	const member, wal = "member.old-20260102T030405Z", "wal.old-20260102T030405Z"
	write(member + "/snap/db")
	write(wal + "/0.wal")
	write("member.old-by-hand/snap/db")
	node := distro.Node{DataDir: dir, WALDir: filepath.Join(dir, "wal")}
	if got := spareOldData(node); got.paths != nil {
		t.Errorf("the only data of the node is offered: %v", got)
	}
	write("member/snap/db")
	want := []string{filepath.Join(dir, member), filepath.Join(dir, wal)}
	if got := spareOldData(node); !slices.Equal(got.paths, want) || got.bytes != 6 {
		t.Errorf("got %v, want %v with 6 bytes", got, want)
	}
}
