package timeline

import (
	"fmt"
	"testing"
	"time"
)

// counted describes a backup by the create revision of its oldest key, and its number of keys.
type counted struct {
	oldest, keys, step int64
	isAccepted         bool
}

// historyOf returns the history of hourly backups whose writers cannot read. Their names are "0", "1" and so on.
func historyOf(all []counted) *History {
	var facts Facts
	for i, c := range all {
		keys := NewKeys(0, []Key{{Created: c.oldest, Name: "a", UID: NoMark}})
		keys.Census = &Census{Keys: c.keys, Step: max(1, c.step), Judged: c.isAccepted}
		at, revision := time.Date(2026, 3, 1, i, 0, 0, 0, time.UTC), int64(1000*(i+1))
		facts.Listed = append(facts.Listed, fmt.Sprint(i))
		facts.Backups = append(facts.Backups, &Backup{
			Name: fmt.Sprint(i), Known: true, Intact: true, Quorum: true, Lineage: "a", Keys: keys,
			Earliest: revision, Latest: revision, Created: at, Completed: at, Order: at,
		})
	}
	return New(facts).Current()
}

func TestWhenAClusterIsEmptied(t *testing.T) {
	t.Parallel()
	full := counted{oldest: 2, keys: 100}
	for name, tc := range map[string]struct {
		all   []counted
		after string
	}{
		"all keys are gone":             {[]counted{full, full, {oldest: 900}}, "1"},
		"a few come back":               {[]counted{full, {oldest: 900}, {oldest: 900, keys: 49}}, "0"},
		"and vanish again":              {[]counted{full, {oldest: 900, keys: 40}, {oldest: 1900}}, "0"},
		"half of them come back":        {[]counted{full, {oldest: 900}, {oldest: 900, keys: 50}}, ""},
		"the operator accepts it":       {[]counted{full, {oldest: 900}, {oldest: 900, isAccepted: true}, {oldest: 900}}, ""},
		"a deployment replaces all":     {[]counted{full, {oldest: 900, keys: 90}}, ""},
		"the oldest keys last":          {[]counted{full, {oldest: 2, keys: 1}}, ""},
		"it shrinks slowly":             {[]counted{full, {oldest: 900, keys: 60}, {oldest: 1900, keys: 35}}, ""},
		"an estimate misses a few keys": {[]counted{full, {oldest: 900, step: 512}}, ""},
		"an estimate misses very many":  {[]counted{{oldest: 2, keys: 1 << 20, step: 64}, {oldest: 900, step: 64}}, "0"},
	} {
		// A prune a year later must keep the backup with the keys, and must not change the answer.
		h := historyOf(tc.all)
		p := Pruning{History: h, Doomed: map[*Backup]bool{}, Now: time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)}
		for _, b := range h.Backups[1 : len(h.Backups)-1] {
			p.Doomed[b] = true
		}
		p.Doomed[h.Backups[0]] = tc.after != ""
		plan := p.Plan()
		var left Facts
		for _, b := range h.Backups {
			if !plan.Doomed[b] {
				left.Backups = append(left.Backups, new(*b))
			}
		}
		for when, e := range map[string]*Emptying{"before": h.Emptying(), "after": New(left).Current().Emptying()} {
			got := ""
			if e != nil {
				got = e.Last.Name
			}
			if got != tc.after {
				t.Errorf("%s, %s the prune: emptied after %q, want %q", name, when, got, tc.after)
			}
		}
	}
}
