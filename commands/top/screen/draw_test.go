package screen

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/browse"
	"github.com/etcdkit/etcdkit/test/support/golden"
)

// threeMembers is a cluster of three members, of which one does not answer.
func threeMembers() Data {
	trips := func(to ...string) (all []cluster.Trip) {
		for _, id := range to {
			all = append(all, cluster.Trip{To: id, TotalP99Seconds: new(0.0008)})
		}
		return all
	}
	member := func(name, id string, number, applied uint64, peers ...string) cluster.Member {
		return cluster.Member{
			Name: name, ID: number, IDHex: id, Endpoint: "https://10.0.0." + id[15:] + ":2379", Listed: true, Reachable: true,
			PeerURLs: []string{"https://10.0.0." + id[15:] + ":2380"}, Reads: &cluster.Reads{Count: 3},
			Status: &cluster.Status{Version: "3.6.16", LeaderID: 0xa1, Index: 90210, Applied: applied, Revision: 48123, SizeBytes: 220 << 20, InUseBytes: 96 << 20, QuotaBytes: 2 << 30},
			Metrics: &cluster.Metrics{
				SampleSeconds: 2, PeerRoundTrips: trips(peers...),
				LeaderChanges: cluster.Count{Total: 3}, MemoryBytes: 310 << 20, OpenFiles: 58, OpenFilesLimit: 65536,
			},
		}
	}
	down := cluster.Member{Name: "control-2", ID: 0xa2, IDHex: "00000000000000a2", Endpoint: "https://10.0.0.2:2379", PeerURLs: []string{"https://10.0.0.2:2380"}, Listed: true, Error: "connection refused"}
	report := verdict.Report{
		Verdict: verdict.Degraded,
		Problems: []problem.Problem{
			{Severity: problem.Warning, Member: "control-2", Group: problem.GroupReach, Evidence: "no answer at https://10.0.0.2:2379: connection refused", Next: "check the etcd log on that host; if the host is lost, replace the member:\n  etcdkit member replace control-2 --dry-run"},
			{Severity: problem.Warning, Group: problem.GroupQuorum, Evidence: "no further voter may fail: 2 of 3 voters are alive", Next: "bring back the member that does not answer"},
		},
		Time:    time.Date(2026, 1, 2, 3, 4, 5, 0, time.Local),
		Cluster: cluster.Cluster{IDHex: "205599e4597a96bb", Leader: "control-1", Voters: 3, Alive: 2, Quorum: 2},
		Members: []cluster.Member{member("control-3", "00000000000000a3", 0xa3, 90208, "a1", "a2"), down, member("control-1", "00000000000000a1", 0xa1, 90210, "a2", "a3")},
		Gaps:    []problem.Gap{{Member: "control-2", Group: problem.GroupCerts, Reason: "connection refused"}},
	}
	course := []float64{0.001, 0.002, 0.0015, 0.009, math.NaN(), 0.002, 0.0019}
	load := live.Load{
		State: "follower", Measured: true, Fsync: course, Commit: []float64{0.004, 0.03, 0.004},
		Requests: live.Requests{Range: 120.4, Txn: 31.2, Watch: 2, Lease: 8.5, Other: 1},
		Watches:  live.Watches{Streams: 12, Watchers: 340, Pending: 3, Events: 61},
		Leases:   live.Leases{Granted: 0.5, Renewed: 8},
		Operations: []live.Operation{
			{Name: "apply Txn", Rate: 31.2, P99: new(0.0004), Slow: 2}, {Name: "range", Rate: 120},
		},
	}
	leader := load
	leader.State = "leader"
	return Data{
		Repository: LocalRepository,
		Tick: &live.Tick{
			Report: report, Revision: 48123, RevisionRate: 31.5,
			Growth: live.Growth{BytesPerSecond: 20480, QuotaSeconds: new(float64(100000))},
			Load:   []live.Load{load, {State: "no answer"}, leader},
			Total:  load,
			Course: []live.Moment{{Time: report.Time.Add(-4 * time.Second), Revisions: math.NaN(), Reads: 60, InUseBytes: 90 << 20}, {Revisions: 80, Reads: 240, ReadSeconds: 0.004, InUseBytes: 93 << 20}, {Time: report.Time, Revisions: 31.5, Reads: 120, ReadSeconds: 0.001, InUseBytes: 96 << 20}},
			Events: []live.Event{{Time: report.Time, Text: "control-1 is the leader", Member: "control-1"}, {Time: report.Time, Severity: problem.Warning, Text: "control-2 stopped answering", Member: "control-2"}},
		},
		Writers: &objects.Rates{
			Period:     10 * time.Second,
			Total:      objects.Rate{Writes: 320, Bytes: 900000},
			Resources:  []objects.Rate{{Name: "leases.coordination.k8s.io", Writes: 210, Bytes: 100000}, {Name: "events", Writes: 110, Created: 90, Deleted: 20, Bytes: 800000}},
			Namespaces: []objects.Rate{{Name: "kube-node-lease", Writes: 200}, {Name: "", Writes: 4}},
			Objects: []objects.Rate{
				{Name: "leases.coordination.k8s.io kube-node-lease/node-1", Writes: 210, Object: &objects.Written{Resource: "leases.coordination.k8s.io"}},
				{Name: "events shop/web.17", Writes: 110, Object: &objects.Written{Resource: "events"}},
			},
			Managers: []objects.Rate{{Name: "kubelet", Writes: 205}},
		},
		List: &browse.List{Columns: []browse.Column{{Title: "name"}, {Title: "keys", Number: true}}, Rows: []browse.Row{
			{Name: "pods", Cells: []browse.Cell{{Text: "pods"}, {Text: "70", Value: 70}}},
			{Name: "\x1b[2J/", Cells: []browse.Cell{{Text: "\x1b[2J/"}, {Text: "2", Value: 2}}},
		}},
		Leases: &live.LeaseList{Total: 412, First: []live.Lease{
			{ID: 0x70cc, Remaining: 7 * time.Second, TTL: time.Hour, Keys: 3, Key: "events shop/web\x1b[2J.17"},
			{ID: 0x70cd, Remaining: 90 * time.Second, TTL: time.Hour, Keys: 1, Key: "masterleases 10.0.0.1"},
		}},
	}
}

// silent is the cluster after all members have stopped.
func silent() Data {
	d := threeMembers()
	now := *d.Tick
	now.Verdict, now.Problems, now.Members = verdict.Unknown, nil, slices.Clone(now.Members)
	now.Load, now.Total, now.Cluster.Alive = make([]live.Load, len(now.Members)), live.Load{}, 0
	for i := range now.Members {
		m := &now.Members[i]
		m.Reachable, m.Status, m.Metrics, m.Error = false, nil, nil, "connection refused"
		now.Load[i] = live.Load{State: "no answer", SilentSince: new(now.Time.Add(-10 * time.Second)), LastStatus: d.Tick.Members[i].Status}
		now.Problems = append(now.Problems, problem.Problem{Severity: problem.Critical, Member: m.Name, Group: problem.GroupReach, Evidence: "no answer at " + m.Endpoint + ": connection refused", Next: "start etcd there"})
	}
	d.Last, d.Tick = d.Tick, &now
	return d
}

// In a total outage, each member shows "no answer". Only the sizes and the panels keep their last values, dimmed.
func TestAnOutageKeepsTheLastValues(t *testing.T) {
	t.Parallel()
	for name, keys := range map[string]string{"silent": "", "silent-requests": "2"} {
		lines, _ := drawScreen(silent(), pressed(t, keys), Screen{Columns: 80, Rows: 24})
		compare(t, filepath.Join("testdata", name+"-80x24.txt"), strings.Join(onScreen(t, lines, 80), "\n")+"\n")
	}
	lines, _ := drawScreen(silent(), viewState{Panel: Requests}, Screen{Columns: 80, Rows: 24, Colour: true})
	if i := slices.IndexFunc(lines, func(l string) bool {
		return strings.Contains(l, "800 µs to control-1")
	}); i < 0 || !strings.Contains(lines[i], "\x1b[2mcontrol-3") {
		t.Errorf("the old values are not dimmed:\n%q", lines)
	}
}

// lost is the cluster after two of three voters have stopped. The last one still takes itself for a follower.
func lost() Data {
	d := threeMembers()
	d.Tick.Verdict, d.Tick.Cluster.Alive, d.Tick.Cluster.Leader = verdict.Unhealthy, 0, "control-1"
	d.Tick.Members[0].Reads = &cluster.Reads{Error: "timeout"}
	d.Tick.Members[2].Reachable, d.Tick.Members[2].Status, d.Tick.Members[2].Error = false, nil, "connection refused"
	d.Tick.Members[2].Reads, d.Tick.Load[2].State = nil, "no answer"
	why, next := verdict.LostQuorum(d.Tick.Facts)
	d.Tick.Problems = []problem.Problem{{Severity: problem.Critical, Group: problem.GroupQuorum, Evidence: why, Next: next}}
	return d
}

func TestTheHeadlineSaysThatALoginNeedsQuorum(t *testing.T) {
	t.Parallel()
	d := silent()
	d.Tick.Members[0].MayAwaitLogin = true
	if lines, _ := drawScreen(d, viewState{}, Screen{Columns: 80, Rows: usualRows}); !strings.Contains(lines[0], "needs quorum") {
		t.Error(lines[0])
	}
}

func TestALowScreenShowsTheWorstProblem(t *testing.T) {
	t.Parallel()
	for rows := 10; rows <= usualRows; rows++ {
		if lines, _ := drawScreen(lost(), viewState{}, Screen{Columns: 79, Rows: rows}); !strings.Contains(strings.Join(lines, "\n"), "critical ") {
			t.Errorf("%d rows:\n%s", rows, strings.Join(lines, "\n"))
		}
	}
}

// The first line says what health says, and a forecast would be wrong.
func TestLostQuorumIsTheHeadline(t *testing.T) {
	t.Parallel()
	lines, _ := drawScreen(lost(), viewState{}, Screen{Columns: 80, Rows: 40})
	screen := strings.Join(lines, "\n")
	if !strings.HasPrefix(screen, "UNHEALTHY quorum is lost: 1 of 3 voters answers, 2 are needed\n") || strings.Contains(screen, "quota full in") || strings.Contains(screen, "leader    control-1") {
		t.Errorf("got\n%s", screen)
	}
	lines, _ = drawScreen(lost(), pressed(t, "\r"), Screen{Columns: 80, Rows: 40})
	screen = strings.Join(lines, "\n")
	if !strings.Contains(screen, "etcdkit help recovery\n") {
		t.Errorf("the help topic is missing:\n%s", screen)
	}
}

func TestTheHeadlineHasNoDeadLeaderAndNoForecastWithoutSpace(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Tick.Cluster.Leader = "control-2"
	d.Tick.Members[0].Status.Alarms = []cluster.Alarm{{MemberID: 0xa3, Kind: cluster.AlarmNoSpace}}
	lines, _ := drawScreen(d, viewState{}, Screen{Columns: 80, Rows: 24})
	screen := strings.Join(lines, "\n")
	for text, want := range map[string]bool{
		"leader    control-2": false, "leader    does not answer": true, "quota full in": false, "quota used up, writes refused": true,
	} {
		if strings.Contains(screen, text) != want {
			t.Errorf("%q: want %v in\n%s", text, want, screen)
		}
	}
}

// Problems that have ended take one line, and what has no room is counted.
func TestEndedProblemsTakeOneLine(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	for _, member := range []string{"control-1", "control-3", "control-1"} {
		d.Tick.Problems = append(d.Tick.Problems, problem.Problem{Severity: problem.Info, Member: member, Group: problem.GroupReads, Evidence: "recently: slow reads, above the limit of 1 s", Next: "check its disk", Ended: true})
	}
	lines, _ := drawScreen(d, viewState{}, Screen{Columns: 80, Rows: 50})
	if screen := strings.Join(lines, "\n"); !strings.Contains(screen, "info      control-1, control-3  slow reads (earlier) ") || strings.Count(screen, "slow reads") != 1 {
		t.Errorf("got\n%s", screen)
	}
	whole := slices.IndexFunc(lines, func(l string) bool { return strings.Contains(l, "(earlier)") })
	lines, _ = drawScreen(d, viewState{}, Screen{Columns: 80, Rows: whole + 1})
	if last := lines[whole-1]; !strings.Contains(last, " more lines") {
		t.Errorf("the last line is %q, want how many are missing", last)
	}
}

// Without a selected row, Enter opens the first one, whichever it is at that time.
func TestTheFirstRowIsSelectedFromTheStart(t *testing.T) {
	t.Parallel()
	d, s := threeMembers(), Screen{Columns: 80, Rows: 24}
	_, v := drawScreen(d, pressed(t, "3"), s)
	slices.Reverse(d.Writers.Resources)
	_, v = drawScreen(d, v, s)
	if v.cursor.key != groupKey+"events" {
		t.Errorf("selected %q, want the first writer", v.cursor.key)
	}
	d.Tick.Problems, d.Tick.Gaps = nil, nil
	_, v = drawScreen(d, viewState{}, s)
	if v.cursor.key != "member 00000000000000a1https://10.0.0.1:2379" {
		t.Errorf("without problems, %q is selected, want the first member", v.cursor.key)
	}
}

func TestSortingComesBackToTheFirstOrder(t *testing.T) {
	t.Parallel()
	for keys, want := range map[string]string{
		"s": "Members  sorted by MEMBER", "sss": "Members  sorted by LAG", "sS": "", "S": "Members  sorted by VERSION", "ss\x1b": "",
		"2s": "sorted by MEMBER", "2sS": "", "2ss\x1b": "", strings.Repeat("s", 13): "",
	} {
		lines, _ := drawScreen(threeMembers(), pressed(t, keys), Screen{Columns: 80, Rows: 24})
		screen := strings.Join(lines, "\n")
		if (want == "" && strings.Contains(screen, "sorted by")) || !strings.Contains(screen, want) {
			t.Errorf("%q: want %q in\n%s", keys, want, screen)
		}
	}
	lines, _ := drawScreen(threeMembers(), pressed(t, "sss"), Screen{Columns: 80, Rows: 24})
	if all := strings.Join(lines, "\n"); strings.Index(all, "│ control-3") > strings.Index(all, "│ control-1") {
		t.Errorf("the member that lags is not the first one:\n%s", all)
	}
}

func TestScreens(t *testing.T) {
	t.Parallel()
	for name, keys := range map[string]string{
		"problems": "", "requests": "2", "writers": "3", "managers": "3gg", "leases": "4", "watchers": "5", "slow": "6", "objects": "7",
		"help": "?", "sorted": "4ssss", "members": "sss", "filtered": "3/EVENT\r", "typing": "3/ev", "paused": " ", "selected": "3" + down + down,
		"actions": "a", "problem": "\r", "member": up + up + up + "\r", "writer": "3\r", "lease": "4" + down + down + "\r",
	} {
		for size, s := range map[string]Screen{"60x20": {Columns: 60, Rows: 20}, "80x24": {Columns: 80, Rows: 24}, "140x40": {Columns: 140, Rows: 40}} {
			t.Run(name+"-"+size, func(t *testing.T) {
				t.Parallel()
				lines, _ := drawScreen(threeMembers(), pressed(t, keys), s)
				if len(lines) != s.Rows {
					t.Errorf("%d lines, want %d", len(lines), s.Rows)
				}
				compare(t, filepath.Join("testdata", name+"-"+size+".txt"), strings.Join(onScreen(t, lines, s.Columns), "\n")+"\n")
			})
		}
	}
}

const up, down = "\x1b[A", "\x1b[B"

// onScreen returns what a terminal shows. The selected row is between » and «.
func onScreen(t *testing.T, lines []string, columns int) (shown []string) {
	t.Helper()
	for _, l := range lines {
		row := strings.NewReplacer("\x1b[7;1m", "", "\x1b[m", "").Replace(l)
		if len([]rune(row)) > columns {
			t.Errorf("too wide: %s", l)
		}
		if strings.Contains(l, "\x1b[7;1m") {
			row = "»" + row + "«"
		}
		shown = append(shown, row)
	}
	return shown
}

// A command that is copied from the screen must work in a shell.
func TestACommandIsBrokenBetweenWords(t *testing.T) {
	t.Parallel()
	command := "etcdkit --endpoints=https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379 member replace control-2 --dry-run"
	d := threeMembers()
	d.Tick.Problems[0].Next = "if the host is lost:\n  " + command
	for _, keys := range []string{"", "\r"} {
		lines, _ := drawScreen(d, pressed(t, keys), Screen{Columns: 90, Rows: 24})
		pasted := strings.ReplaceAll(strings.Join(onScreen(t, lines, 90), "\n"), "\\\n", "")
		if !strings.Contains(strings.Join(strings.Fields(pasted), " "), command) {
			t.Errorf("the command is broken:\n%s", strings.Join(lines, "\n"))
		}
	}
	if stepLines("start etcd on the host of b: etcdkit version")[0].isCommand {
		t.Error("the name of a member is taken for a command")
	}
}

// The selected row stays selected when others appear before it, and is always visible.
func TestTheSelectionFollowsItsRow(t *testing.T) {
	t.Parallel()
	d, s := threeMembers(), Screen{Columns: 80, Rows: 24}
	_, v := drawScreen(d, pressed(t, "3"+down+down), s)
	d.Writers.Resources = append([]objects.Rate{{Name: "pods", Writes: 1000}}, d.Writers.Resources...)
	for range 30 {
		d.Writers.Resources = append([]objects.Rate{{Name: fmt.Sprint("r", len(d.Writers.Resources))}}, d.Writers.Resources...)
	}
	lines, v := drawScreen(d, v, s)
	if !slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, "\x1b[7;1m") && strings.Contains(l, "events") }) || v.cursor.key != groupKey+"events" {
		t.Errorf("selected %+v in\n%s", v.cursor, strings.Join(lines, "\n"))
	}
	d.Writers.Resources = d.Writers.Resources[:3]
	_, v = drawScreen(d, v, s)
	if v.cursor.key != groupKey+d.Writers.Resources[2].Name {
		t.Errorf("the row is gone: selected %+v", v.cursor)
	}
}

func TestAPauseStopsEveryPanel(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Writers, d.Leases = nil, nil
	for _, panel := range []string{"3", "4"} {
		lines, _ := drawScreen(d, pressed(t, " "+panel), Screen{Columns: 80, Rows: 24})
		if !strings.Contains(strings.Join(lines, "\n"), "before the pause") {
			t.Errorf("panel %s:\n%s", panel, strings.Join(lines, "\n"))
		}
	}
}

func TestAnEmptyPanelSaysWhy(t *testing.T) {
	t.Parallel()
	other := threeMembers()
	other.Writers.Resources, other.Writers.Namespaces = []objects.Rate{{Name: objects.OtherKeys, Writes: 320}}, nil
	idle := threeMembers()
	idle.Writers = &objects.Rates{}
	for keys, tc := range map[string]struct {
		data Data
		want string
	}{
		"3g": {other, "Only keys outside Kubernetes were written."}, "3": {idle, "Nothing was written."}, "3/nope\r": {threeMembers(), `No row matches "nope".`},
	} {
		lines, _ := drawScreen(tc.data, pressed(t, keys), Screen{Columns: 80, Rows: 24})
		if !strings.Contains(strings.Join(lines, "\n"), tc.want) {
			t.Errorf("%s: want %q in\n%s", keys, tc.want, strings.Join(lines, "\n"))
		}
	}
}

// pressed returns the view after these keys.
func pressed(t *testing.T, typed string) (v viewState) {
	t.Helper()
	keys := keysIn(typed)
	for _, key := range keys {
		var quit bool
		v, quit = v.pressKey(key)
		if quit {
			t.Fatalf("%q quits", key)
		}
	}
	return v
}

func compare(t *testing.T, file, got string) {
	t.Helper()
	if golden.Update() {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil || string(want) != got {
		t.Errorf("%s: %v; %s. Got\n%s", file, err, golden.Hint, got)
	}
}

func TestEveryScreenSizeIsDrawn(t *testing.T) {
	t.Parallel()
	many := threeMembers()
	for range 30 {
		many.Tick.Members = append(many.Tick.Members, many.Tick.Members[0])
		many.Tick.Load = append(many.Tick.Load, many.Tick.Load[0])
	}
	failed := threeMembers()
	failed.Failed[Writers] = errors.New("permission denied")
	for _, d := range []Data{{}, {Tick: &live.Tick{}}, threeMembers(), many, failed} {
		for panel := range panels {
			for _, size := range []Screen{{}, {Columns: 1, Rows: 1}, {Columns: 20, Rows: 5, Colour: true}, {Columns: 500, Rows: 200}} {
				lines, v := drawScreen(d, viewState{Panel: panel, offset: 1000}, size)
				if len(lines) != size.Rows || (v.offset > 1000-1 && !d.isReading(v)) {
					t.Errorf("%dx%d: %d lines, scrolled by %d", size.Columns, size.Rows, len(lines), v.offset)
				}
			}
		}
	}
	lines, _ := drawScreen(many, viewState{}, Screen{Columns: 80, Rows: 24})
	if text := strings.Join(lines, "\n"); !strings.Contains(text, "more members") || !strings.Contains(text, "Problems") {
		t.Errorf("33 members leave no room for the panel:\n%s", text)
	}
}

// Names of keys and members come from outside.
func TestNothingFromOutsideControlsTheTerminal(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Tick.Members[0].Name = "m\x1b[2J\x07"
	d.Tick.Problems[0].Evidence, d.Tick.Problems[0].Next = "e\x1b]0;x\x07", "n\u202e"
	d.Tick.Events[0].Text = "m\x1b[2J is the leader"
	d.Writers.Resources[0].Name = "w\r\n"
	for panel := range panels {
		lines, _ := drawScreen(d, viewState{Panel: panel}, Screen{Columns: 200, Rows: 50})
		if text := strings.NewReplacer("\x1b[7;1m", "", "\x1b[m", "").Replace(strings.Join(lines, "")); strings.ContainsAny(text, "\x1b\x07\r\n\u202e") {
			t.Errorf("%s: %q", panel.title(), text)
		}
	}
}

func TestSpark(t *testing.T) {
	t.Parallel()
	bars := []rune("1234")
	nan := math.NaN()
	for name, tc := range map[string]struct {
		series []float64
		width  int
		want   string
	}{
		"empty":                             {nil, 3, "   "},
		"few values stand at the right":     {[]float64{0, 4}, 4, "  13"},
		"many values share a bar":           {[]float64{0, 1, 4, 0, 0, 0}, 3, "131"},
		"no events leave a gap":             {[]float64{nan, 2, nan}, 3, " 2 "},
		"a spike leaves other bars high":    {[]float64{6, 22, 4000}, 3, "344"},
		"a value far below it is the least": {[]float64{0.1}, 1, "1"},
	} {
		if got := spark(tc.series, tc.width, 4, bars); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestAMemberWithoutWritesIsIdle(t *testing.T) {
	t.Parallel()
	for measured, want := range map[bool]string{true: "idle", false: "-"} {
		if got := strings.TrimSpace(timingCell(nil, measured, minSpark, fsyncLimit, Screen{}).plain()); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
