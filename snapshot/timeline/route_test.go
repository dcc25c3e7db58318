package timeline

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// partsOf returns a log of the lineage a. Each word is a part; after it, ! means a fork, ? a lost part, and | a restart.
func partsOf(drawing string) *Log {
	log := &Log{Tag: Tag("a")}
	for word := range strings.FieldsSeq(drawing) {
		var s Span
		var kind string
		_, _ = fmt.Sscanf(word, "%d-%d%s", &s.First, &s.Last, &kind) // the kind is optional
		log.Last = max(log.Last, s.Last)
		switch kind {
		case "?":
			log.Lost = append(log.Lost, s)
			continue
		case "!":
			log.Forks = append(log.Forks, s)
		case "|":
			log.Restarts = append(log.Restarts, s.Last)
		}
		log.Parts = append(log.Parts, Part{Span: s})
	}
	log.Join()
	return log
}

func TestWindowsAndTheEndAgree(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		backups, log string
		pruned, idle int64
		want         string
	}{
		{"a10 a25", "11-20 21-30", 0, 30, "10-30"},
		{"a10 a25", "11-20 26-30", 0, 30, "10-20 (4 missing) 25-30"},
		{"a10 a25", "26-30", 0, 30, "(14 missing) 25-30"},
		{"a10 a25", "26-30", 25, 30, "25-30"},
		{"a10 a25?", "11-20 26-30", 0, 0, "10-20 (broken to 30)"},
		{"a10", "11-20 21-30?", 0, 0, "10-20 (broken to 30)"},
		{"a10", "11-20", 0, 30, "10-20 (broken to 30)"},
		{"a10", "11-20| 21-30", 0, 30, "10-20 (broken to 30)"},
		{"a10 a20", "11-20| 21-30", 0, 30, "10-30"},
		{"a10 a25", "11-30 15-20!", 0, 30, "10-14 (10 missing) 25-30"},
		{"a10", "", 0, 10, "10-10"},
	} {
		facts := draw(tc.backups, partsOf(tc.log))
		facts.Records = &Records{Idles: []Idle{{"a", Tail{Mark: Mark{Revision: tc.idle, At: hour(9)}}}}, Pruned: map[string]int64{"a": tc.pruned}}
		line := New(facts)
		all, end := line.Windows(), line.Current().End(false)
		var words []string
		for _, w := range all {
			words = append(words, fmt.Sprintf("(%d missing) %d-%d (broken to %d)", w.Before.Missing, w.First, w.Last, w.BrokenUpTo))
		}
		if got := strings.NewReplacer("(0 missing) ", "", " (broken to 0)", "").Replace(strings.Join(words, " ")); got != tc.want {
			t.Errorf("%+v: got %s", tc, got)
		}
		if w := all.Of(end.Base); end.Revision != w.Last || end.IsSelected(w) == strings.Contains(tc.want, "broken") {
			t.Errorf("%+v: the end is %d, selected: %t", tc, end.Revision, end.IsSelected(w))
		}
	}
}

// honestNames is a log whose manifests say what its names say.
type honestNames struct {
	Checker
	locked string
}

func (c honestNames) CanDecrypt(b *Backup) bool { return b.Name != c.locked }

func (honestNames) Follow(base *Backup, revision int64) (broken, err error) {
	if base.reach() < revision {
		return errors.New("a gap"), nil
	}
	return nil, nil
}

func TestTheRouteToARevision(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		revision     int64
		locked, base string
		place        PlaceKind // if it is refused
	}{
		{revision: 10, base: "a10"},
		{revision: 15, base: "a10"}, // as before a15 arrived
		{revision: 18, base: "a15"},
		{revision: 18, locked: "a15", base: "a10"},
		{revision: 25, base: "a25"},
		{revision: 28, locked: "a25", base: "a25"},
		{revision: 5, place: TooOld},
		{revision: 22, place: InGap},
		{revision: 31, place: TooNew},
	} {
		facts := draw("a10 a15 a25", partsOf("11-20 26-30"))
		facts.Records = &Records{}
		line, checker := New(facts), honestNames{locked: tc.locked}
		target, _, _ := line.Resolve(Query{Revision: tc.revision}, checker)
		base := ""
		if r, refusal := line.Route(target, checker, true); refusal == nil {
			base = r.Base.Name
		}
		if place := line.Place(target, line.Windows()).Kind; base != tc.base || place != tc.place {
			t.Errorf("%+v: got the base %q and the place %d", tc, base, place)
		}
	}
}
