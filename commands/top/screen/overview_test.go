package screen

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/objects/browse"
)

func TestAChartHasAxesAndClipsASpike(t *testing.T) {
	t.Parallel()
	d := Data{Tick: &live.Tick{}}
	for i, rate := range []float64{274, 1, 2.5, 2.5} {
		d.Tick.Course = append(d.Tick.Course, live.Moment{Time: time.Unix(int64(2*i), 0), Revisions: rate})
	}
	got := ""
	for _, l := range d.charts(Screen{Columns: 32}, 5, revisionsMeasure()) {
		got += "\n" + l.plain()
	}
	want := `
╭─ Revisions/s  2.5  max 274 ──╮
│    >5.0 ┤       ───╮         │
│         ┤          │  ╭───── │
│       0 ┤          ╰──╯      │
╰─ 15 s ago ───────────── now ─╯`
	if got != want {
		t.Errorf("got%s\nwant%s", got, want)
	}
}

func TestAScaleEndsAtARoundValue(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ value, unit, want float64 }{
		{0, 1000, 1}, {31.5, 1000, 50}, {100, 1000, 100}, {0.004, 1000, 0.005}, {96 << 20, 1024, 100 << 20}, {600 << 20, 1024, 1 << 30},
	} {
		if got := roundedUp(tc.value, tc.unit); got < 0.999*tc.want || got > 1.001*tc.want {
			t.Errorf("%v: got %v, want %v", tc.value, got, tc.want)
		}
	}
}

func TestAProblemIsShownWholeBeforeTheCharts(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Tick.Problems[1].Evidence = strings.Repeat("many words ", 20) + "end"
	lines, _ := drawScreen(d, viewState{}, Screen{Columns: 80, Rows: 24})
	if screen := strings.Join(lines, "\n"); strings.Count(screen, "words") != 20 || !strings.Contains(screen, " end ") {
		t.Error(screen)
	}
}

func TestADeadPeerHasNoRoundTrip(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	if got := strings.Join(d.trips(0), ", "); got != "800 µs to control-1" {
		t.Error(got)
	}
}

// Who wrote last is what an operator wants to know after a crash.
func TestAPanelKeepsItsRowsAfterAFailure(t *testing.T) {
	t.Parallel()
	for why, d := range map[string]Data{"No member answers.": silent(), "without quorum.": lost(), "permission denied.": threeMembers()} {
		d.Failed[Writers] = errors.New("permission denied")
		lines, _ := drawScreen(d, viewState{Panel: Writers}, Screen{Columns: 80, Rows: 24})
		if screen := strings.Join(lines, "\n"); !strings.Contains(screen, why+" These are the last values.") || !strings.Contains(screen, "leases.coordination") {
			t.Error(screen)
		}
	}
}

func TestANarrowHeadlineEndsWithAWholeStatement(t *testing.T) {
	t.Parallel()
	if got := lost().headline(50).plain(); got != "UNHEALTHY quorum is lost: 1 of 3 voters answers" {
		t.Error(got)
	}
}

func TestALongNameLeavesRoomForTheOtherColumns(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.List.Rows[1].Cells[0].Text = strings.Repeat("long-", 30) + "abcde"
	lines, _ := drawScreen(d, viewState{Panel: Objects}, Screen{Columns: 44, Rows: 24})
	if screen := strings.Join(lines, "\n"); !strings.Contains(screen, "long-long-long-lo…g-long-long-abcde    2") {
		t.Error(screen)
	}
}

func TestAListDoesNotDenyAMatchWhileItIsSearched(t *testing.T) {
	t.Parallel()
	d, v := threeMembers(), viewState{Panel: Objects, scope: &scope{name: "pods"}, filter: "late"}
	for filter, want := range map[string]string{"": "Searching.", "late": "No row matches"} {
		d.List = &browse.List{Group: "pods", Filter: filter, Columns: d.List.Columns}
		if lines, _ := drawScreen(d, v, Screen{Columns: 80, Rows: 24}); !strings.Contains(strings.Join(lines, "\n"), want) {
			t.Errorf("want %q in\n%s", want, strings.Join(lines, "\n"))
		}
	}
}

func TestSlowOperationsComeFirstAndIdleOnesAreOmitted(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Tick.Load[0].Operations = []live.Operation{{Name: "apply Put", Slow: 9}, {Name: "apply unknown"}}
	_, rows := d.loads(Slow)
	if len(rows) != 3 || rows[0].cells[1].plain() != "apply Put" {
		t.Errorf("got %+v", rows)
	}
}

func TestAMissingPermissionIsExplained(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Failed[Objects] = fmt.Errorf("read the keys: %w", rpctypes.ErrPermissionDenied)
	if got := d.outdated(Objects); got != "This panel needs a user who may read all keys." {
		t.Error(got)
	}
}

func TestThePresentValueOfAChartIsNotClipped(t *testing.T) {
	t.Parallel()
	if top := ceiling([]float64{1, 1, 1, 40}); top < 40 {
		t.Errorf("the scale ends at %v", top)
	}
}

func TestThePageOfASilentMemberHasItsLastValuesAndEvents(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Tick.Load[1].SilentSince = &d.Tick.Time
	for status, wants := range map[*cluster.Status][]string{
		nil:               {"no answer since top first asked at 03:04:05", "control-2 stopped answering"},
		{Revision: 12345}: {"no answer since 03:04:05", "from its last answer", "12345"},
	} {
		d.Tick.Load[1].LastStatus = status
		page := ""
		for _, l := range d.memberDetail(1)(120) {
			page += l.plain() + "\n"
		}
		for _, want := range wants {
			if !strings.Contains(page, want) || strings.Contains(page, "is the leader") {
				t.Errorf("want %q, and no event of another member, in\n%s", want, page)
			}
		}
	}
}

func TestADiskTimeIsNotMorePreciseThanItsMetric(t *testing.T) {
	t.Parallel()
	if fast, slow := diskTime(0.00099), diskTime(0.004); fast != "<1 ms" || slow != "4 ms" {
		t.Errorf("got %q and %q", fast, slow)
	}
}

func TestAShortListShowsTheSelectedObjectAndTheMembers(t *testing.T) {
	t.Parallel()
	d, large := threeMembers(), Screen{Columns: 120, Rows: 40}
	d.List = &browse.List{Group: "configmaps", Columns: []browse.Column{{Title: "name"}}, Rows: []browse.Row{
		{Name: "a", Key: "/a", Cells: []browse.Cell{{Text: "a"}}}, {Name: "b", Key: "/b", Cells: []browse.Cell{{Text: "b"}}},
	}}
	d.Object = &Object{Key: "/a", Facts: [][2]string{{"size", "7 B"}}, YAML: "data: hidden", Patch: "+hidden"}
	lines, v := drawScreen(d, viewState{Panel: Objects}.entered("configmaps"), large)
	if got := strings.Join(lines, "\n"); !strings.Contains(got, "size 7 B") || !strings.Contains(got, "control-1") || strings.Contains(got, "hidden") {
		t.Errorf("want the facts and the members, and no value:\n%s", got)
	}
	if _, again := drawScreen(d, v, large); v.preview == nil || again.preview != v.preview {
		t.Error("the object is read again for each screen")
	}
	v, _ = v.pressKey("down")
	lines, _ = drawScreen(d, v, large)
	if strings.Contains(strings.Join(lines, "\n"), "size 7 B") {
		t.Error("the facts of another object are shown")
	}
	_, v = drawScreen(d, v, Screen{Columns: 120, Rows: 10})
	if v.preview != nil {
		t.Error("the selected object is read, but the screen has no room for it")
	}
}

func TestOnlyAnUrgentProblemTakesTheSelection(t *testing.T) {
	t.Parallel()
	for severity, want := range map[problem.Severity]string{problem.Info: memberKey, problem.Warning: problemKey} {
		d := threeMembers()
		d.Tick.Problems = []problem.Problem{{Severity: severity, Member: "control-3", Evidence: "slow"}}
		if _, v := drawScreen(d, viewState{}, Screen{Columns: 80, Rows: 24}); !strings.HasPrefix(v.cursor.key, want) {
			t.Errorf("%s: selected %q", severity, v.cursor.key)
		}
	}
}

func TestWideNamesThatDifferInTheirMiddleStayApart(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	for i := range d.Tick.Members {
		d.Tick.Members[i].Name = fmt.Sprintf("production-cluster-master-%d-pool-default-eu", i+1)
	}
	if got := d.shortened(d.Tick.Members[1].Name); got != "…2-pool-default-eu" {
		t.Errorf("got %q", got)
	}
}

func TestAFailingObjectIsCountedAndRed(t *testing.T) {
	t.Parallel()
	l := &browse.List{Group: "pods", Columns: []browse.Column{{Title: "name"}, {Title: "status"}}}
	for _, status := range []string{"Running", "CrashLoopBackOff", "Pending"} {
		l.Rows = append(l.Rows, browse.Row{Key: "/" + status, Failing: status == "CrashLoopBackOff", Cells: []browse.Cell{{Text: "web"}, {Text: status}}})
	}
	if note, rows := listRows(l); note != "3 objects, 1 failing" || rows[0].cells[0].line[0].look != plain || rows[1].cells[0].line[0].look != bad {
		t.Errorf("%s: %+v", note, rows)
	}
}

func TestAFilterSelectsMembersIfItMatchesOne(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	for filter, want := range map[string]int{d.Tick.Members[1].Label(): 1, "no such member": len(d.Tick.Members)} {
		if _, rows := d.members(viewState{filter: filter}, Screen{Columns: 80, Rows: 40}); len(rows) != want {
			t.Errorf("%q: %d members, want %d", filter, len(rows), want)
		}
	}
}
