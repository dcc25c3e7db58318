package output_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/output"
)

func TestNarrowGapsKeepTheLastColumn(t *testing.T) {
	t.Parallel()
	for width, want := range map[int]string{
		84: "kube-system  metrics-server-lkfch7fcg2-drdgt  0/1    CrashLoopBackOff  812       80d\n",
		79: "kube-system metrics-server-lkfch7fcg2-drdgt 0/1   CrashLoopBackOff 812      80d\n",
		78: "kube-system  metrics-server-lkfch7fcg2-drdgt  0/1    CrashLoopBackOff  80d\n",
	} {
		var text strings.Builder
		rows := output.NewRows(output.Screen(&text, width), "namespace", "name", "ready", "status", "restarts", "age")
		rows.Squeezable, rows.NoHeader, rows.Remarked, rows.Optional = true, true, "restarts", []string{"restarts", "age"}
		if err := rows.Add([]string{"kube-system", "metrics-server-lkfch7fcg2-drdgt", "0/1", "CrashLoopBackOff", "812 (4m ago)", "80d"}); err != nil {
			t.Fatal(err)
		}
		if err := rows.Flush(); err != nil || text.String() != want {
			t.Errorf("%d columns: %q, %v; want %q", width, text.String(), err, want)
		}
	}
}
