package output_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/output"
)

func TestAScriptFitsAndKeepsItsArguments(t *testing.T) {
	t.Parallel()
	line := "etcd --data-dir " + strings.Repeat("/directory", 30) + " --initial-cluster " + strings.Repeat("m=https://10.0.0.1:2380,", 7) + " --name m"
	for columns := 50; columns < 140; columns++ {
		var out strings.Builder
		output.Script(output.Screen(&out, columns), line)
		read := strings.Fields(strings.ReplaceAll(out.String(), "\\\n", "  ")) // as if the script were indented
		if !slices.Equal(read, strings.Fields(line)) || slices.ContainsFunc(strings.Split(out.String(), "\n"), func(l string) bool { return len(l) > columns && len(strings.Fields(l)) > 3 }) {
			t.Fatalf("%d columns:\n%s", columns, &out)
		}
	}
}
