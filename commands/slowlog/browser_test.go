//go:build full

package slowlog_test

import (
	"image/color"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/browser"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

// TestABrowserShowsThePage has a key that would hide the page, if it were taken as markup.
func TestABrowserShowsThePage(t *testing.T) {
	dir := t.TempDir()
	log := writeFile(t, dir, "m1.log", slowSync+largeRead("/<body hidden>/"))
	page := filepath.Join(dir, "slow.html")
	if code, _, errs := clitest.Kit(t, "slowlog", log, "--report", page, "--endpoints", porttest.Reserve(t)); code != 0 {
		t.Fatalf("exit code %d: %s", code, errs)
	}
	bar := color.RGBA{0x3f, 0x7f, 0xbf, 255}
	if got := browser.Colors(t, page)[bar]; got < 1000 {
		t.Errorf("%d pixels have the color of a bar, want at least 1000: the chart is not drawn", got)
	}
}
