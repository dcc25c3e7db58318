package playground

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/test/support/screens"
)

func TestTheWelcomeFitsANarrowTerminal(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	a := app.New("etcdkit", cli.Native, &cli.Env{Out: &out, OutTTY: true, Width: 80, Environ: []string{"NO_COLOR=1"}})
	(&playgroundOptions{App: a, members: 1}).welcome(nil, "/tmp/p", (&kubernetesContent{whole: 170}).advice("/tmp/p"))
	screens.CheckWrapped(t, out.String(), a.Width)
}
