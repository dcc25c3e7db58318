package app_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

func TestMessagesAreColouredOnlyOnATerminal(t *testing.T) {
	t.Parallel()
	const plain = "NAME: warning: old\nNAME: error: failed\nNAME: hint: retry\n"
	const coloured = "\x1b[33mNAME: warning:\x1b[0m old\n\x1b[31mNAME: error:\x1b[0m failed\n\x1b[36mNAME: hint:\x1b[0m retry\n"
	for name, tc := range map[string]struct {
		program string
		dialect cli.Dialect
		live    bool
		environ []string
		flag    string
		want    string
	}{
		"a terminal":                {"etcdkit", cli.Native, true, nil, "auto", coloured},
		"a pipe":                    {"etcdkit", cli.Native, false, nil, "auto", plain},
		"a pipe, --color always":    {"etcdkit", cli.Native, false, nil, "always", plain},
		"a terminal, --color never": {"etcdkit", cli.Native, true, nil, "never", plain},
		"a terminal, NO_COLOR=1":    {"etcdkit", cli.Native, true, []string{"NO_COLOR=1"}, "auto", plain},
		"the name etcdctl":          {"etcdctl", cli.Upstream, true, nil, "auto", plain},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var out bytes.Buffer
			a := app.New(tc.program, tc.dialect, &cli.Env{Err: output.Guard(&out), Live: tc.live, Environ: tc.environ})
			a.Global.Color = tc.flag
			a.Warn("old")
			a.Report(tc.program, hint.With(errors.New("failed"), "retry"))
			if want := strings.ReplaceAll(tc.want, "NAME", tc.program); out.String() != want {
				t.Errorf("got %q, want %q", out.String(), want)
			}
		})
	}
}
