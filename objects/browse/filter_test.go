package browse_test

import (
	"testing"

	"github.com/etcdkit/etcdkit/objects/browse"
)

func TestWhichRowsAFilterSelects(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"": true, "!": true, "RUN": true, "!running": false, "!crash": true, "cart|web": true, "^eb": false, "a[0": true, "a[0]": true, "b[": false,
	} {
		if got := browse.NewFilter(text).Selects("web-1", "Running", "a[0]"); got != want {
			t.Errorf("%q: got %t", text, got)
		}
	}
}
