package mvccdb

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestThePagesBetweenHolesAreFound(t *testing.T) {
	t.Parallel()
	const size = 64 << 30
	file, err := os.Create(filepath.Join(t.TempDir(), "db"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	want := []uint64{2, 1 << 20, 1<<20 + 1, 5<<20 + 7}
	for _, id := range want {
		head := binary.NativeEndian.AppendUint16(binary.NativeEndian.AppendUint64(nil, id), flagLeaf)
		if _, err := file.WriteAt(head, int64(id)*usualPageSize); err != nil {
			t.Fatal(err)
		}
	}
	if err := file.Truncate(size); err != nil {
		t.Fatal(err)
	}
	w, err := OpenDamagedFile(file, size)
	if err != nil {
		t.Fatal(err)
	}
	var got []uint64
	if err := w.eachPage(t.Context(), new(PageSet), func(p *page) { got = append(got, p.id) }); err != nil || !slices.Equal(got, want) {
		t.Errorf("got the pages %d and %v, want %d", got, err, want)
	}
}
