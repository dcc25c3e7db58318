package screen

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/objects/browse"
)

func TestAKeySelectsTheNextNamespace(t *testing.T) {
	t.Parallel()
	d, s := threeMembers(), Screen{Columns: 40, Rows: 24}
	d.List = &browse.List{Group: "pods", Title: "pods", Columns: []browse.Column{{Title: "namespace"}}}
	for _, name := range []string{"shop", "kube-system", "monitoring", "shop"} {
		d.List.Rows = append(d.List.Rows, browse.Row{Key: name, Cells: []browse.Cell{{Text: name}}})
	}
	_, v := drawScreen(d, pressed(t, ":pods\r"), s)
	for _, step := range [][3]string{{"n", "kube-system", "[kube-system]"}, {"N", "", "[all]"}, {"N", "shop", "[shop]"}, {"n", "", "[all]"}} {
		var lines []string
		v, _ = v.pressKey(step[0])
		lines, v = drawScreen(d, v, s)
		if v.listing().Namespace != step[1] || !strings.Contains(strings.Join(lines, "\n"), step[2]) {
			t.Errorf("namespace %q, want %q and %s in\n%s", v.listing().Namespace, step[1], step[2], strings.Join(lines, "\n"))
		}
	}
}

func TestAListKeepsItsPlaceWhileItIsReadAgain(t *testing.T) {
	t.Parallel()
	d, s := threeMembers(), Screen{Columns: 80, Rows: 24}
	_, v := drawScreen(d, pressed(t, "7"+down), s)
	d.List = nil
	if _, after := drawScreen(d, v, s); after.cursor != v.cursor {
		t.Errorf("selected %+v, want %+v", after.cursor, v.cursor)
	}
}
