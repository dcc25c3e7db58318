package timeline

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func hour(n int) time.Time { return start.Add(time.Duration(n) * time.Hour) }

// draw returns one backup an hour. Each word is a revision. A letter before it is its lineage; without one it has its own.
// After it, -x calls the lineage x apart, +x joins it, ! means no quorum, and ? damaged.
func draw(drawing string, logs ...*Log) Facts {
	facts := Facts{Logs: logs}
	for i, word := range strings.Fields(drawing) {
		parts := regexp.MustCompile(`^([a-z]?)(\d+)(?:-([a-z]))?(?:\+([a-z]))?([!?]?)$`).FindStringSubmatch(word)
		revision, _ := strconv.ParseInt(parts[2], 10, 64)
		facts.Listed = append(facts.Listed, word)
		facts.Backups = append(facts.Backups, &Backup{
			Name: word, Known: true, Intact: parts[5] != "?", Quorum: parts[5] != "!",
			Lineage: cmp.Or(parts[1], strconv.Itoa(i)), Apart: strings.Fields(parts[3]), Joined: strings.Fields(parts[4]),
			Earliest: revision, Latest: revision, Reached: revision, Created: hour(i), Completed: hour(i), Order: hour(i),
		})
	}
	return facts
}

func logOf(lineage string, first, last int64, end time.Time) *Log {
	return &Log{Tag: Tag(lineage), Spans: []Span{{first, last}}, Last: last, Stored: end, Touched: end, End: &Mark{Revision: last, At: end}}
}

func names(all []*Backup) string {
	var words []string
	for _, b := range all {
		words = append(words, b.Name)
	}
	return strings.Join(words, " ")
}

func histories(t *Timeline) string {
	var all []string
	for _, h := range t.Histories {
		all = append(all, names(h.Backups))
	}
	return strings.Join(all, " | ")
}

func TestOnlyAContradictionSeparatesHistories(t *testing.T) {
	t.Parallel()
	for drawing, want := range map[string]string{
		"1 2 2 9":            "1 2 2 9",
		"2 21 22 4 44":       "4 44 | 2 21 22",
		"a5 a6 b9-a 10":      "b9-a 10 | a5 a6",
		"a5 b9-a a7":         "a5 a7 | b9-a",
		"a21 a22 4 a23":      "a21 a22 a23 | 4",
		"22 4!":              "22 4!",
		"22 3! 4":            "3! 4 | 22",
		"22 50! 30":          "22 30 | 50!",
		"a22 4 5 a23!":       "4 5 | a22 a23!",
		"a9 b5+a":            "a9 b5+a",
		"a5 b6+a a7-b":       "a5 a7-b | b6+a",
		"a200 b11-a c5-b d6": "c5-b d6 | b11-a | a200",
	} {
		if got := histories(New(draw(drawing))); got != want {
			t.Errorf("%s: got %s, want %s", drawing, got, want)
		}
	}
}

func TestWhatElseContradicts(t *testing.T) {
	t.Parallel()
	object := func(uid string) *Keys { return NewKeys(9, []Key{{2, 2, 1, "a", uid}}) }
	for name, tc := range map[string]struct {
		drawing string
		change  func(a, b *Backup)
		want    int
	}{
		"the raft index grows":       {"10 20", func(a, b *Backup) { a.RaftIndex, b.RaftIndex = 15, 25 }, 1},
		"it grows too little":        {"10 20", func(a, b *Backup) { a.RaftIndex, b.RaftIndex = 15, 24 }, 2},
		"it goes back":               {"10 10", func(a, b *Backup) { a.RaftIndex, b.RaftIndex = 15, 14 }, 2},
		"the same object":            {"10 20", func(a, b *Backup) { a.Keys, b.Keys = object("x"), object("x") }, 1},
		"another object":             {"10 20", func(a, b *Backup) { a.Keys, b.Keys = object("x"), object("y") }, 2},
		"two saves overlap":          {"20 10", func(a, _ *Backup) { a.Completed = hour(2) }, 1},
		"the revision is not known":  {"20 10", func(_, b *Backup) { b.Reached = 0 }, 1},
		"the same clock":             {"20 10", func(_, b *Backup) { b.Order = start.Add(time.Second) }, 2},
		"two clocks may differ":      {"20 10", func(_, b *Backup) { b.Order, b.Host = start.Add(time.Minute), "b" }, 1},
		"but not by that much":       {"20 10", func(_, b *Backup) { b.Host = "b" }, 2},
		"a clock was ahead":          {"20 10", func(_, b *Backup) { b.Arrived = hour(-1) }, 1},
		"and hides a loss":           {"10 20", func(_, b *Backup) { b.Arrived = hour(-1) }, 2},
		"a copy has other positions": {"20 10", func(a, b *Backup) { a.Arrived, b.Arrived = hour(9), hour(8) }, 2},
	} {
		facts := draw(tc.drawing)
		tc.change(facts.Backups[0], facts.Backups[1])
		if got := New(facts); len(got.Histories) != tc.want {
			t.Errorf("%s: got %s, want %d histories", name, histories(got), tc.want)
		}
	}
}

func TestWhereAHistoryEnds(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		facts Facts
		want  string // Revision, Base and Archived
	}{
		"without a log":                {draw("10 20"), "20 20 20"},
		"a backup hides the log":       {draw("a10 20", logOf("a", 11, 40, hour(2))), "40 a10 40"},
		"a backup follows the log":     {draw("a10 50", logOf("a", 11, 40, hour(0))), "50 50 50"},
		"a backup contradicts the log": {draw("a10 20", logOf("a", 11, 40, hour(0))), "20 20 20"},
		"the log is broken":            {draw("a10 20", logOf("a", 15, 40, hour(2))), "20 20 40"},
		"its base is damaged":          {draw("a10? 20", logOf("a", 11, 40, hour(2))), "20 20 40"},
	} {
		e := New(tc.facts).Current().End(false)
		if got := fmt.Sprint(e.Revision, " ", e.Base.Name, " ", e.Archived); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

// While a large backup is taken, the cluster goes on. The log up to this backup does not contain the times from then.
func TestABackupThatIsBeingTakenIsNotTheEndOfTheLog(t *testing.T) {
	t.Parallel()
	facts := draw("a100 a200 a300")
	for _, b := range facts.Backups {
		b.Completed = b.Created.Add(5 * time.Minute)
	}
	for minute, want := range map[time.Duration]string{30: "a100 a200", 62: "a100 a300", 65: "a200 a300", 122: "a200", 130: "a300"} {
		before, after := New(facts).around(start.Add(minute*time.Minute), false)
		if got := names(slices.DeleteFunc([]*Backup{before, after}, func(b *Backup) bool { return b == nil })); got != want {
			t.Errorf("minute %d: between %s, want %s", minute, got, want)
		}
	}
}

// sound is a repository in which nothing is wrong.
type sound struct{}

func (sound) IsIntact(*Backup) bool                { return true }
func (sound) HaveSameKeys(_, _ *Backup) bool       { return true }
func (sound) HaveSameUsers(_, _ *Backup) bool      { return true }
func (sound) WasWrittenBy(*Backup, time.Time) bool { return true }
func (sound) Connects(*Backup, int64, int64) bool  { return true }

// keepingLast returns a prune whose rule keeps the last backup. Its log is one window.
func keepingLast(facts Facts, keepLog time.Duration) Pruning {
	t := New(facts)
	p := Pruning{History: t.Current(), ToDelete: map[*Backup]bool{}, Now: hour(len(t.Backups)), KeepLog: keepLog, Prober: sound{}}
	for _, b := range p.History.Backups[:len(p.History.Backups)-1] {
		p.ToDelete[b] = true
	}
	if keepLog > 0 {
		bases := slices.DeleteFunc(slices.Clone(t.Backups), func(b *Backup) bool { return b.Lineage != "a" })
		p.Windows = Windows{{Bases: bases, Last: facts.Logs[0].Last, To: facts.Logs[0].Stored}}
	}
	return p
}

func TestWhatAPlanKeeps(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		facts   Facts
		keepLog time.Duration
		want    string
	}{
		"the base of a log that goes further": {draw("a10 a15 20 30", logOf("a", 11, 40, hour(4))), 0, "a15 30 [{a 15}]"},
		"no log that a backup has passed":     {draw("a10 a15 20 50", logOf("a", 11, 40, hour(3))), 0, "50 [{a 41}]"},
		"unless a rule keeps it":              {draw("a10 a15 20 50", logOf("a", 11, 40, hour(3))), 2 * time.Hour, "a15 50 [{a 15}]"},
		"a base for each period":              {draw("a10 a11 a12 a13 a14 a15 a16", logOf("a", 11, 40, hour(7))), 4 * time.Hour, "a13 a14 a16 [{a 13}]"},
		"evidence, but not its log":           {draw("22 a4 a30 a35", logOf("a", 5, 40, hour(4))), 0, "22 a4 a35 [{a 35}]"},
		"evidence against a log":              {draw("a10 20 50 60", logOf("a", 11, 40, hour(0))), 0, "a10 20 60 []"},
		"the last record of a contradiction":  {draw("a5 b6-a b7-a 8 9"), 0, "a5 b7-a 9 []"},
		"no evidence that is recorded":        {draw("a22 4 b5-a b6-a"), 0, "a22 b6-a []"},
		"a rollback that was joined later":    {draw("a10 a19 b17 a20+b a24+b"), 0, "a19 b17 a24+b []"},
	} {
		p := keepingLast(tc.facts, tc.keepLog)
		plan := p.Plan()
		kept := slices.DeleteFunc(slices.Clone(tc.facts.Backups), func(b *Backup) bool { return plan.ToDelete[b] })
		if got := fmt.Sprint(names(kept), " ", plan.Cuts); got != tc.want || p.Check(plan) != nil {
			t.Errorf("%s: got %s, want %s; the check finds %+v", name, got, tc.want, p.Check(plan))
		}
	}
}

func TestAnUnreadableBackupMayShowARollback(t *testing.T) {
	t.Parallel()
	for drawing, kept := range map[string]bool{"a19 b17 a20+b a24+b": true, "a19+b a20+b a21+b a24+b": false} {
		facts := draw(drawing)
		facts.Backups[1] = &Backup{Unread: true, Created: hour(1), Order: hour(1)}
		if plan := keepingLast(facts, 0).Plan(); plan.ToDelete[facts.Backups[0]] == kept {
			t.Errorf("%s: want that the first backup is kept: %t", drawing, kept)
		}
	}
}

func TestTheCheckFindsAWrongPlan(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		toDelete string
		cut      int64
		keepLog  time.Duration
		want     LossKind
	}{
		"another history":         {"22", 0, 0, LostBackup},
		"what a rule keeps":       {"35", 0, 0, LostBackup},
		"the evidence":            {"a4 a10", 0, 0, LostEvidence},
		"the log after that base": {"", 32, 0, LostRevision},
		"a recent moment":         {"", 30, 3 * time.Hour, LostRevision},
	} {
		facts := draw("22 a4 a10 a30 35", logOf("a", 5, 40, hour(5)))
		plan := &Plan{ToDelete: map[*Backup]bool{}, Cuts: []Cut{{"a", tc.cut}}}
		for _, b := range facts.Backups {
			plan.ToDelete[b] = slices.Contains(strings.Fields(tc.toDelete), b.Name)
		}
		if loss := keepingLast(facts, tc.keepLog).Check(plan); loss == nil || loss.Kind != tc.want {
			t.Errorf("%s: got %+v, want the kind %d", name, loss, tc.want)
		}
	}
}
