package screen

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
)

func TestTheCommandsFitTheSelectedRow(t *testing.T) {
	t.Parallel()
	onNode := threeMembers()
	onNode.Tick.Facts = healthtest.OnNode(t, onNode.Tick.Facts)
	for name, tc := range map[string]struct {
		data       Data
		keys       string
		want, omit string
	}{
		"the leader":          {threeMembers(), up + up + up + "a", "etcdkit --context=prod move-leader --to-any", "promote"},
		"a follower":          {threeMembers(), up + "a", "etcdkit --context=prod defrag-all --members 00000000000000a3", "--to-any"},
		"from its details":    {threeMembers(), up + "\ra", "etcdkit --context=prod move-leader 00000000000000a3", "raft index"},
		"a member is down":    {threeMembers(), "a", "member replace 00000000000000a2 --name control-2 --peer-urls https://10.0.0.2:2380 --dry-run", "defrag"},
		"on a node":           {onNode, up + "a", "node rejoin --dry-run", "member replace"},
		"the whole cluster":   {threeMembers(), down + "a", "etcdkit --context=prod defrag-all --dry-run", "move-leader"},
		"a row of a panel":    {threeMembers(), "2a", "COMMANDS FOR control-1", "RANGE/S"},
		"no quorum":           {lost(), up + "a", "etcdkit --context=prod snapshot save", "replace"},
		"no member is left":   {silent(), "a", "etcdkit --context=prod health", "replace"},
		"Esc closes the page": {threeMembers(), "a\x1b", "1 Overview", "Enter runs"},
	} {
		tc.data.NextStep = func(text string) string { return strings.ReplaceAll(text, "etcdkit ", "etcdkit --context=prod ") }
		lines, _ := drawScreen(tc.data, pressed(t, tc.keys), Screen{Columns: 160, Rows: 24})
		if screen := strings.Join(lines, "\n"); !strings.Contains(screen, tc.want) || strings.Contains(screen, tc.omit) {
			t.Errorf("%s: want %q and no %q in\n%s", name, tc.want, tc.omit, screen)
		}
	}
}

// Enter must not open a member while the rows of a panel are on their way.
func TestAnEmptyPanelSelectsNothing(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Writers = nil
	if _, v := drawScreen(d, pressed(t, "3\r"), Screen{Columns: 80, Rows: 24}); v.opened || v.cursor.key != "" {
		t.Errorf("selected %q", v.cursor.key)
	}
}

func TestTheOverviewFillsTheScreenWithoutProblems(t *testing.T) {
	t.Parallel()
	d := threeMembers()
	d.Tick.Verdict, d.Tick.Problems, d.Tick.Gaps = verdict.Healthy, nil, nil
	for size, s := range map[string]Screen{"80x24": {Columns: 80, Rows: 24}, "140x40": {Columns: 140, Rows: 40}} {
		lines, _ := drawScreen(d, viewState{}, s)
		compare(t, filepath.Join("testdata", "overview-"+size+".txt"), strings.Join(onScreen(t, lines, s.Columns), "\n")+"\n")
	}
	for rows := 14; rows < 60; rows++ {
		if lines, _ := drawScreen(d, viewState{}, Screen{Columns: 80, Rows: rows}); strings.Contains(strings.Join(lines, "\n"), "more line") {
			t.Errorf("the overview does not fit %d rows:\n%s", rows, strings.Join(lines, "\n"))
		}
	}
}

// The user gets the command that was highlighted, even if the list has changed in the meantime.
func TestTheSelectionFollowsItsCommand(t *testing.T) {
	t.Parallel()
	d, s := threeMembers(), Screen{Columns: 80, Rows: 24}
	_, v := drawScreen(d, pressed(t, up+"a"+down+down), s)
	d.Tick.Members[0].Learner = true // one command replaces the first two
	_, v = drawScreen(d, v, s)
	if v, quit := v.pressKey("p"); !quit || v.Command != "etcdkit snapshot save backups/" {
		t.Errorf("quit: %v, with %q", quit, v.Command)
	}
	if v, _ := v.pressKey("q"); v.Command != "" {
		t.Errorf("q prints %q", v.Command)
	}
}

func TestAKeyThatCannotBeShownHasNoCommands(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]bool{
		"/app/a b": true, "/app/a\nrm -rf x": false, "--prefix": false, "/openshift.io/oauth/accesstokens/secret": false,
	} {
		if got := objectActions(&objects.Rate{Name: key, Object: &objects.Written{Key: key}}, true); (got != nil) != want {
			t.Errorf("%q: %v", key, got)
		}
	}
}

// A command can be harmful without its condition, so it is shown with it, and is never preselected.
func TestANextStepKeepsItsCondition(t *testing.T) {
	t.Parallel()
	const replace = "etcdkit '--config=config (1).yaml' member replace a2"
	d, s := threeMembers(), Screen{Columns: 80, Rows: 24}
	d.Tick.Problems[0].Next = "start etcd\nif it cannot be recovered:\n  " + replace
	lines, v := drawScreen(d, pressed(t, "a"), s)
	if screen := strings.Join(lines, "\n"); !strings.Contains(screen, "start etcd\nif it cannot be recovered:\n  "+replace) || strings.Contains(v.offer.command, "replace") {
		t.Errorf("%q is selected in\n%s", v.offer.command, screen)
	}
	v, _ = v.pressKey("up")
	_, v = drawScreen(d, v, s)
	if v.offer.command != replace {
		t.Errorf("%q is selected", v.offer.command)
	}
	d.Tick.Problems[0].Member = "control-1" // the row now belongs to another member
	lines, _ = drawScreen(d, v, s)
	if !strings.Contains(strings.Join(lines, "\n"), "COMMANDS FOR control-2") {
		t.Errorf("the subject has changed:\n%s", strings.Join(lines, "\n"))
	}
}

func TestAnObjectCanBeReadWithoutQuorum(t *testing.T) {
	t.Parallel()
	pod := item{object: &objects.Rate{Name: "pods shop/web", Object: &objects.Written{Key: "/registry/pods/shop/web"}}}
	for want, d := range map[bool]Data{false: threeMembers(), true: lost()} {
		_, all := d.actionsFor(pod)
		for _, a := range all {
			if strings.HasSuffix(a.command, " --consistency s") != want {
				t.Errorf("without quorum: %v, got %q", want, a.command)
			}
		}
	}
}

// A folder would lack the encryption of the configured repositories.
func TestAnUnclearRepositoryIsNotReplacedByAFolder(t *testing.T) {
	t.Parallel()
	if got := strings.TrimSpace(Data{}.saveAction().command); got != "etcdkit snapshot save" {
		t.Error(got)
	}
}
