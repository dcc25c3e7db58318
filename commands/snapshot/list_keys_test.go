package snapshot_test

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestAListOnATerminalShowsTheNumberOfKeys(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.create("/app/", 40, "v")
	g.save("compressed", "--compress", "zstd")
	var out bytes.Buffer
	env := clitest.NewEnv(t, nil, &out, &out)
	env.OutTTY, env.Width, env.Environ = true, 80, append(env.Environ, "NO_COLOR=1")
	commands.Main(t.Context(), []string{"etcdkit", "snapshot", "list", g.repo}, env)
	if !regexp.MustCompile(`SIZE +KEYS.*\n.* KiB +42 `).Match(out.Bytes()) {
		t.Errorf("on a terminal:\n%s", &out)
	}
	if piped, _ := g.run(0, "snapshot", "list", g.repo); strings.Contains(piped, "KEYS") {
		t.Errorf("in a pipe:\n%s", piped)
	}
}
