// Package browser shows a page in headless Chromium, so that a test can look at it as a reader does.
package browser

import (
	"image/color"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/need"
)

// Colors returns how many pixels of each color the page in a file has. Without Chromium, it skips the test.
func Colors(t *testing.T, page string) map[color.RGBA]int {
	t.Helper()
	need.FirstTier(t)
	dir := t.TempDir()
	picture := filepath.Join(dir, "page.png")
	args := []string{
		"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update",
		"--disable-sync", "--user-data-dir=" + filepath.Join(dir, "profile"), "--window-size=1100,1400", "--hide-scrollbars", "--screenshot=" + picture,
	}
	if os.Geteuid() == 0 { // Chromium has no sandbox for root
		args = append(args, "--no-sandbox")
	}
	cmd := exec.CommandContext(t.Context(), need.Program(t, "chromium"), append(args, "file://"+page)...)
	cmd.WaitDelay = time.Minute
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("chromium: %v\n%s", err, out)
	}
	file, err := os.Open(picture)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	img, err := png.Decode(file)
	if err != nil {
		t.Fatal(err)
	}
	counts := map[color.RGBA]int{}
	for y := range img.Bounds().Dy() {
		for x := range img.Bounds().Dx() {
			counts[color.RGBAModel.Convert(img.At(x, y)).(color.RGBA)]++
		}
	}
	return counts
}
