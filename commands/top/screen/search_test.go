package screen

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/objects"
)

// openedPod returns the screen after the page of a pod was opened and these keys were pressed.
func openedPod(t *testing.T, typed string) string {
	t.Helper()
	d, s := threeMembers(), Screen{Columns: 80, Rows: 24}
	d.Object = &Object{Key: "k", Header: []string{"REVISION"}, Changes: [][]string{{"7"}}, Description: "Name: web\n"}
	for i := range 100 {
		d.Object.YAML += fmt.Sprintf("field%d: value\n", i)
	}
	v := viewState{object: &objects.Rate{Name: "pods shop/web", Object: &objects.Written{Key: "k"}}}
	keys := keysIn(typed)
	lines, v := drawScreen(d, v, s)
	for _, key := range keys {
		v, _ = v.pressKey(key)
		lines, v = drawScreen(d, v, s)
	}
	return strings.Join(onScreen(t, lines, s.Columns), "\n")
}

func TestThePagesOfAnObject(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ keys, want, omit string }{
		{"", "REVISION", "Name: web"},
		{"y", "field0: value", "REVISION"},
		{"yd", "Name: web", "field0"},
		{"d\r", "REVISION", "Name: web"},
		{"y/FIELD7", "»field7: value", "field70"},
		{"y/field7\rn", "»field70: value", "field7:"},
		{"y/field7\rN", "11 of 11", "field7:"},
		{"y/field7\rng", "field0: value", "field70"},
		{"y/quota\r", "not found", "»"},
		{"y/field7\r\x1b", "field7: value", "»"},
		{"y/field7\r\x1b\x1b", "1 Overview", "field7"},
	} {
		if screen := openedPod(t, tc.keys); !strings.Contains(screen, tc.want) || strings.Contains(screen, tc.omit) {
			t.Errorf("%q: want %q and no %q in\n%s", tc.keys, tc.want, tc.omit, screen)
		}
	}
}

func TestALongLineOfAnObjectContinuesBelow(t *testing.T) {
	t.Parallel()
	whole := "  message: " + strings.Repeat("back-off 世界 ", 20) + strings.Repeat("x", 200)
	for _, width := range []int{8, 40, 80} {
		joined := ""
		for _, l := range textLines(whole+"\n", plain, width) {
			joined += l.plain()
			if l.width() > width {
				t.Errorf("wider than %d: %q", width, l.plain())
			}
		}
		if strings.ReplaceAll(joined, " ", "") != strings.ReplaceAll(whole, " ", "") {
			t.Errorf("%d columns: got %q", width, joined)
		}
	}
}

func TestATextIsFoundAcrossALineBreak(t *testing.T) {
	t.Parallel()
	rows := textLines("a: b\nimage: "+strings.Repeat("x", 60)+"/project/image-name\n", plain, 40)
	if got := rowsWith(rows, "X/project/image-name"); len(rows) != 4 || len(got) != 1 || got[0] != 2 {
		t.Errorf("found in %v of %d rows", got, len(rows))
	}
}
