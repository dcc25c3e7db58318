package rescue

import (
	"bytes"
	"io"
	"testing"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// These rules bound the time and the memory that a tree costs. No result shows that, so their tests are inside the package.

func TestAWindowIsLimited(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		entries uint64
		size    uint32
		want    int
	}{
		{"a short WAL", 1000, 100, 1000},
		{"many small entries", windowEntries + 10, 100, windowEntries},
		{"few large entries", 100, windowBytes / 64, 1 + 64}, // the last entry does not count
	} {
		h := new(history)
		for i := range c.entries {
			h.steps = append(h.steps, step{Entry: &wal.Entry{Index: i + 1, Term: 2, Size: c.size}})
		}
		if window := h.windowAt(c.entries, 2); len(window) != c.want || window[c.want-1].Index != c.entries {
			t.Errorf("%s: the window has %d entries, want the last %d", c.name, len(window), c.want)
		}
	}
}

type watchedReader struct {
	io.ReaderAt
	isRead bool
}

func (r *watchedReader) ReadAt(b []byte, offset int64) (int, error) {
	r.isRead = true
	return r.ReaderAt.ReadAt(b, offset)
}

// the shortcut in checkEnd
func TestFreePagesAreSearchedOnlyIfTheLastRevisionHasNoRecord(t *testing.T) {
	t.Parallel()
	const revision, size = 10, 1 << 16
	for newest, isSearched := range map[int64]bool{revision: false, revision - 1: true} {
		disk := &watchedReader{ReaderAt: bytes.NewReader(make([]byte, size))}
		damagedDir, err := mvccdb.OpenDamagedFile(disk, size)
		if err != nil {
			t.Fatal(err)
		}
		disk.isRead = false
		c := &comparison{revision: revision, newest: mvccdb.Revision{Main: newest}, content: &content{file: &file{DamagedFile: damagedDir}}}
		if fault, err := c.checkEnd(t.Context()); fault != "" || err != nil {
			t.Fatalf("the fault is %q, and the error %v", fault, err)
		}
		if disk.isRead != isSearched {
			t.Errorf("the last record has revision %d of %d: the file is read %t, want %t", newest, revision, disk.isRead, isSearched)
		}
	}
}
