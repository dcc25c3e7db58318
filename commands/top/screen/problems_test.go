package screen

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
)

func TestProblemsAreAListThatLeavesRoomForEvents(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Tick.Problems = []problem.Problem{{
		Severity: problem.Warning, Member: "m4", Group: problem.GroupReach, Evidence: "no answer at https://m4:2379: connection refused",
		Next: "start etcd on m4\nif it is lost, replace it:\n  etcdkit member replace m4",
	}}
	for member, took := range map[string]string{"m1": "147 ms", "m2": "1.2 s", "m3": "99.5 ms"} {
		d.Tick.Problems = append(d.Tick.Problems, problem.Problem{
			Severity: problem.Info, Member: member, Group: problem.GroupReads, Evidence: "reads take " + took + " (median of 3), above the limit of 50 ms", Next: "check its disk",
		})
	}
	for _, tc := range []struct{ keys, want, omit string }{
		{"", "warning   m4      no answer: connection refused", "https://m4"},
		{"", "next: start etcd on m4 (Enter shows more)  ", "member replace"},
		{"", "│ info      m1, m3  reads take 99.5-147 ms  ", "check its disk"},
		{"", "│ info      m2      reads take 1.2 s  ", "median"},
		{"", "─ Events", "more line"},
		{"\r", "etcdkit member replace m4", "COMMANDS FOR"},
		{"/m3\r\r", "m3: reads take 99.5 ms (median of 3), above the limit of 50 ms\n          next: check its disk", "m1"},
		{"/certs\r\r", "not checked: control-2: certs: connection refused", "1 Overview"},
	} {
		lines, _ := drawScreen(d, pressed(t, tc.keys), Screen{Columns: 80, Rows: 24})
		if screen := strings.Join(lines, "\n"); !strings.Contains(screen, tc.want) || strings.Contains(screen, tc.omit) {
			t.Errorf("%q: want %q and no %q in\n%s", tc.keys, tc.want, tc.omit, screen)
		}
	}
}

func TestAProblemRowEndsWithAWord(t *testing.T) {
	t.Parallel()
	g := problemGroup{{Evidence: "8 requests took longer than 100 ms each to apply, within 1.7 s"}}
	if got := g.text(); !strings.HasSuffix(got, "to apply") {
		t.Error(got)
	}
}

func TestAHighP99WithoutAProblemIsExplained(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Tick.Verdict, d.Tick.Problems = verdict.Healthy, nil
	for p99, want := range map[float64]bool{0.002: false, 0.055: true} {
		d.Tick.Load[0].Fsync = []float64{p99}
		if got := d.problems("", 80)[0].lines[0]; strings.Contains(got.plain(), "high fsync p99 of control-3") != want || got.width() > 80 {
			t.Errorf("with a p99 of %v s: %s", p99, got.plain())
		}
	}
}

func TestASmallScreenShowsTheNameOfALongCommand(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	flags := strings.Repeat("--cacert=/etc/kubernetes/pki/etcd/ca.crt '--key=/my keys/etcd/client.key' ", 5)
	d.Tick.Problems[0].Next = "replace the member:\n  etcdkit " + flags + "member replace control-2 --dry-run"
	for keys, want := range map[string]string{"": "etcdkit ... member replace control-2 --dry-run", "\r": "'--key=/my keys/etcd/client.key'"} {
		lines, _ := drawScreen(d, pressed(t, keys), Screen{Columns: 80, Rows: 24})
		if screen := strings.Join(lines, "\n"); !strings.Contains(screen, want) {
			t.Errorf("%q: want %q in\n%s", keys, want, screen)
		}
	}
}

func TestMembersThatHangShareARow(t *testing.T) {
	t.Parallel()
	all := groupProblems([]problem.Problem{{Member: "a", Evidence: "https://a:2379 does not respond"}, {Member: "b", Evidence: "https://b:2379 does not respond"}})
	if len(all) != 1 || all[0].text() != "the endpoint does not respond" {
		t.Errorf("got %+v", all)
	}
}
