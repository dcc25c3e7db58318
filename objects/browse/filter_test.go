package browse_test

import (
	"testing"

	"github.com/etcdkit/etcdkit/objects/browse"
)

func TestWhichRowsAFilterSelects(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"": true, "!": true, "RUN": true, "!running": false, "!crash": true, "cart|web": true, "!cart|": true, "a[0]": true, "[xz]": false,
		"^w.b": true, "^eb": false, "!^(cart|web)": false, `^\D+ING$`: true, "(web": false,
		"running web": true, "web.*running": true, "web crash": false, "^web": true,
		"web !crash": true, "web !run": false, "!crash !run": false, "!crash|run": false, "run cart|web": true, "crash cart|web": false, "cart | web": true,
	} {
		if got := browse.NewFilter(text).Selects("web-1", "Running", "a[0]"); got != want {
			t.Errorf("%q: got %t", text, got)
		}
	}
}
