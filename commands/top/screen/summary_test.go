package screen

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
)

func TestVotersThatWaitForAnElectionDoNotLookDead(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Tick.Cluster.Alive = 0
	for _, i := range []int{0, 2} {
		d.Tick.Members[i].Reads = &cluster.Reads{Error: "etcdserver: leader changed"}
	}
	lines, _ := drawScreen(d, viewState{}, Screen{Columns: 140, Rows: 24})
	if !strings.Contains(lines[0], "2 of 3 voters answer, reads fail on 2") {
		t.Error(lines[0])
	}
}

func TestAMissingPermissionDoesNotLookLikeAMissingLeader(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Tick.Cluster.Leader = ""
	for i := range d.Tick.Members {
		d.Tick.Members[i].Status = nil
	}
	lines, _ := drawScreen(d, viewState{}, Screen{Columns: 140, Rows: 24})
	if !strings.Contains(lines[0], "refuse to report their status") {
		t.Error(lines[0])
	}
}

func TestTheFrameNeverMoves(t *testing.T) {
	t.Parallel()
	healthy, late, busy := threeMembers(), threeMembers(), threeMembers()
	healthy.Tick.Members[1], healthy.Tick.Load[1] = healthy.Tick.Members[0], healthy.Tick.Load[0]
	late.Silence = 75 * time.Second
	busy.Tick.Load[0].State = "defragmenting"
	busy.Tick.Members[0].Status.Applied, busy.Tick.Members[0].Status.SizeBytes = 86000, 1000<<20
	for _, columns := range []int{40, 60, 79, 80, 81, 100, 140, 200} {
		frame := func(d Data) (places []int, titles, screen string) {
			lines, _ := drawScreen(d, viewState{}, Screen{Columns: columns, Rows: 24})
			for _, label := range []string{"leader  ", "database  ", "growth  ", "MEMBER", "─ Problems", "[1 Overview]"} {
				row := slices.IndexFunc(lines, func(l string) bool { return strings.Contains(l, label) })
				places = append(places, row, strings.Index(lines[row], label))
				if label == "MEMBER" {
					titles = lines[row]
				}
			}
			return places, titles, strings.Join(lines, "\n")
		}
		places, titles, before := frame(healthy)
		for name, d := range map[string]Data{"degraded": threeMembers(), "lost": lost(), "silent": silent(), "late": late, "busy": busy} {
			got, gotTitles, after := frame(d)
			if !slices.Equal(got, places) || gotTitles != titles || (name == "late" && !strings.Contains(after, "no update for 1 min 15 s")) {
				t.Errorf("%s, %d columns: the screen changes from\n%s\nto\n%s", name, columns, before, after)
			}
		}
	}
}

func TestTheHeadlineNamesTheWorstProblem(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	for width, want := range map[int]string{
		140: "DEGRADED  control-2: no answer; 2 of 3 voters alive, tolerates 0 more failures",
		60:  "DEGRADED  control-2: no answer; 2 of 3 voters alive",
		36:  "DEGRADED  2 of 3 voters alive",
		45:  "DEGRADED  control-2: no…; 2 of 3 voters alive",
	} {
		if got := d.headline(width).plain(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestALongNameOfTheLeaderKeepsItsEnd(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Tick.Cluster.Leader = "prod-control-plane-z-03"
	if got := d.summary(80)[1].plain(); !strings.Contains(got, "z-03  ") {
		t.Error(got)
	}
}

// A member serves a read as soon as a second one is back, which top may have asked a moment too early.
func TestTheHeadlineDoesNotDenyAQuorumThatServesReads(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Tick.Cluster.Alive = 1
	d.Tick.Members[0].Reads, d.Tick.Members[2], d.Tick.Load[2] = &cluster.Reads{Count: 1}, d.Tick.Members[1], d.Tick.Load[1]
	lines, v := drawScreen(d, viewState{shortcut: "U"}, Screen{Columns: 80, Rows: 24})
	if screen := strings.Join(lines, "\n"); !strings.Contains(lines[0], "has quorum, but this host sees only 1 of 3") || strings.Contains(screen, "without quorum") || v.wanted == "" {
		t.Error(screen)
	}
	d.Tick.Verdict, d.Tick.Problems = verdict.Unhealthy, []problem.Problem{{Severity: problem.Critical, Evidence: "alarm NOSPACE is active"}}
	if got := d.headline(80).plain(); got != "UNHEALTHY alarm NOSPACE is active; has quorum" {
		t.Error(got)
	}
}

func TestProblemsMoveNeitherTheKeysNorTheLowerPanes(t *testing.T) {
	t.Parallel()
	healthy := threeMembers()
	healthy.Tick.Problems, healthy.Tick.Gaps = nil, nil
	frame := func(d Data) (keys string, events int) {
		lines, _ := drawScreen(d, viewState{}, Screen{Columns: 140, Rows: 40})
		return lines[4], slices.IndexFunc(lines, func(l string) bool { return strings.Contains(l, "─ Events") })
	}
	keys, events := frame(healthy)
	for name, d := range map[string]Data{"degraded": threeMembers(), "lost": lost(), "silent": silent()} {
		if gotKeys, gotEvents := frame(d); gotKeys != keys || gotEvents != events || !strings.Contains(keys, "L move leader") {
			t.Errorf("%s: the events move from row %d to %d, and the keys change from\n%s\nto\n%s", name, events, gotEvents, keys, gotKeys)
		}
	}
}

func TestAKeySaysWhatItNeeds(t *testing.T) {
	t.Parallel()
	for want, d := range map[string]Data{"a voter that is alive": threeMembers(), "a cluster with quorum": lost(), "a member that answers": silent()} {
		if lines, v := drawScreen(d, viewState{shortcut: "L"}, Screen{Columns: 80, Rows: 24}); v.wanted != "" || !strings.HasPrefix(lines[23], "L needs "+want) {
			t.Errorf("runs %q, and says %q; want %q", v.wanted, lines[23], want)
		}
	}
}

func TestTheHeadlineNamesAnEndpointThatAnswers(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Endpoints = "dead:2379, " + d.Tick.Members[0].Endpoint
	if got := d.summary(140)[0].plain(); !strings.HasSuffix(got, " "+cluster.WithoutScheme(d.Tick.Members[0].Endpoint)) {
		t.Error(got)
	}
}
