package disk

import (
	"bytes"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/internal/output"
)

func TestColorIsHeeded(t *testing.T) {
	t.Parallel()
	report := &disk.Report{Fsync: disk.Latency{Count: 5}, Histogram: []disk.Bucket{{FromSeconds: 0.02, ToSeconds: 0.03, Count: 5}}}
	for name, tc := range map[string]struct {
		terminal bool
		environ  []string
		flag     string
		colored  bool
	}{
		"a terminal":                 {true, nil, "auto", true},
		"a terminal, NO_COLOR=1":     {true, []string{"NO_COLOR=1"}, "auto", false},
		"a terminal, --color never":  {true, nil, "never", false},
		"a pipe":                     {false, nil, "auto", false},
		"a pipe, --color always":     {false, nil, "always", true},
		"NO_COLOR=1, --color always": {false, []string{"NO_COLOR=1"}, "always", true},
	} {
		t.Run(name, func(t *testing.T) {
			var out bytes.Buffer
			a := app.New("etcdkit", cli.Native, &cli.Env{Out: &out, OutTTY: tc.terminal, Environ: tc.environ})
			a.Global.Color, a.Format = tc.flag, output.Wide
			if err := a.Print(diskResult(report, "", nil)); err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(out.String(), "█") {
				t.Fatalf("no histogram in %q", out.String())
			}
			if got := strings.Contains(out.String(), "\x1b["); got != tc.colored {
				t.Errorf("coloured: %v, want %v: %q", got, tc.colored, out.String())
			}
		})
	}
}
