package secrets_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestAScanFitsOneScreen(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	for i := range 30 {
		s.Put(fmt.Sprint("/registry/secrets/shop/s", i), `{"apiVersion":"v1","kind":"Secret"}`)
	}
	show := func(flags string) string {
		return clitest.OnTerminal(t, 80, clitest.Program(t, "etcdkit", s.Endpoint, "secrets scan --color never"+flags))
	}
	got := show("")
	_, end, _ := strings.Cut(got, "\nBAD: found 30 ")
	if strings.Count(got, "\n") > 23 || !strings.Contains(got, "shop/s0") || strings.Count(end, "next: ") != 1 || strings.Contains(got, "error:") {
		t.Errorf("want one screen with names, one verdict and one next step:%s", got)
	}
	for flags, want := range map[string]string{" --limit 0": "shop/s29", " -o wide": "kubectl patch"} {
		if got := show(flags); !strings.Contains(got, want) {
			t.Errorf("%s: no %q in%s", flags, want, got)
		}
	}
}
