package commands

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

func TestEveryListAcceptsTheSameFormats(t *testing.T) {
	t.Parallel()
	found := 0
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		for _, child := range cmd.Commands() {
			visit(child)
		}
		hasRows := cmd.Flags().Lookup("no-headers") != nil
		hasNames := cmd.Name() == "list" || strings.HasPrefix(cmd.Name(), "get-")
		if !hasRows && !hasNames {
			return
		}
		found++
		want := []string{"simple", "table", "wide", "json", "yaml", "jsonpath=", "go-template="}
		if hasNames {
			want = append(want, "name")
		}
		for _, format := range want {
			if !slices.Contains(app.FormatNames(cmd), format) {
				t.Errorf("%s does not accept -o %s", cmd.CommandPath(), format)
			}
		}
		if !hasRows {
			t.Errorf("%s does not accept --no-headers", cmd.CommandPath())
		}
	}
	visit(Tree("etcdkit", &cli.Env{}))
	if found < 25 {
		t.Errorf("found only %d lists", found)
	}
}
