//go:build full

package page_test

import (
	"image/color"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/disk/page"
	"github.com/etcdkit/etcdkit/test/support/browser"
)

// TestABrowserShowsThePage looks at the page as a reader does: at its pixels.
func TestABrowserShowsThePage(t *testing.T) {
	name := filepath.Join(t.TempDir(), "page.html")
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := page.Write(f, sample(t)); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	counts := browser.Colors(t, name)
	// The colours of bars, of harmful ones, and of percentiles.
	for c, least := range map[color.RGBA]int{{0x3f, 0x7f, 0xbf, 255}: 2000, {0xc8, 0x37, 0x2d, 255}: 200, {0x7a, 0x4f, 0xb5, 255}: 100} {
		if counts[c] < least {
			t.Errorf("%d pixels of color %v, want at least %d: the charts are not drawn", counts[c], c, least)
		}
	}
}
