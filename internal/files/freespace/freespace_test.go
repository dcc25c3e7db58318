package freespace_test

import (
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
)

func TestAFolderHasRoomAndOneThatIsNotThereHasNone(t *testing.T) {
	dir := t.TempDir()
	if free, err := freespace.Of(dir, freespace.Ordinary); err != nil || free == 0 {
		t.Errorf("%d bytes, %v; want some", free, err)
	}
	if free, err := freespace.Of(filepath.Join(dir, "none"), freespace.Ordinary); err == nil || free != 0 {
		t.Errorf("where there is no directory: %d bytes, %v; want an error", free, err)
	}
}

func TestTheMessageHasTheRoundedSize(t *testing.T) {
	for need, want := range map[int64]string{math.MaxInt64: "but 8796093022208 MiB are needed", math.MaxInt64 - 1<<20: "but 8796093022207 MiB are needed"} {
		if err := freespace.Require(t.Context(), t.TempDir(), need, "--scratch"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%d bytes: %v; want %q", need, err, want)
		}
	}
}
