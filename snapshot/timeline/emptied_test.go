package timeline

import (
	"fmt"
	"testing"
	"time"
)

// counted describes a backup by the create revision of its oldest key, and its number of keys.
type counted struct {
	oldest, keys, step  int64
	further             int64 // entries of the fingerprint after the oldest
	isAccepted, isQueue bool
}

// historyOf returns the history of hourly backups whose writers cannot read. Their names are "0", "1" and so on.
func historyOf(all []counted) *History {
	var facts Facts
	for i, c := range all {
		var oldest []Key
		for n := range 1 + c.further {
			oldest = append(oldest, Key{Created: c.oldest + n, Name: "a", UID: NoMark})
		}
		keys := NewKeys(0, oldest)
		keys.KeyStats = &KeyStats{Keys: c.keys, Step: max(1, c.step), Judged: c.isAccepted, Queue: c.isQueue}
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
		"and vanish again":              {[]counted{full, {oldest: 900, keys: 24}, {oldest: 1900}}, "0"},
		"half of them come back":        {[]counted{full, {oldest: 900}, {oldest: 900, keys: 50}}, ""},
		"the operator accepts it":       {[]counted{full, {oldest: 900}, {oldest: 900, isAccepted: true}, {oldest: 900}}, ""},
		"a deployment replaces all":     {[]counted{full, {oldest: 900, keys: 90}}, ""},
		"the oldest keys last":          {[]counted{full, {oldest: 2, keys: 32}}, ""},
		"one key survives":              {[]counted{full, {oldest: 2, keys: 1}}, "0"},
		"a quarter survives":            {[]counted{full, {oldest: 900, keys: 25}}, ""},
		"a handful is gone":             {[]counted{{oldest: 2, keys: 6}, {oldest: 900, keys: 1}}, ""},
		"a handful is deleted":          {[]counted{{oldest: 2, keys: 5}, {oldest: 900}}, ""},
		"more than a handful":           {[]counted{{oldest: 2, keys: 6}, {oldest: 900}}, "0"},
		"half of the oldest last":       {[]counted{{oldest: 2, further: 63, keys: 900}, {oldest: 2, further: 31, keys: 99}}, ""},
		"fewer of them last":            {[]counted{{oldest: 2, further: 63, keys: 900}, {oldest: 2, further: 30, keys: 99}}, "0"},
		"an estimate misses the oldest": {[]counted{{oldest: 2, keys: 1 << 20, step: 64}, {oldest: 2, step: 64}}, ""},
		"it shrinks slowly":             {[]counted{full, {oldest: 900, keys: 60}, {oldest: 1900, keys: 35}}, ""},
		"an estimate misses a few keys": {[]counted{full, {oldest: 900, step: 512}}, ""},
		"an estimate misses very many":  {[]counted{{oldest: 2, keys: 1 << 20, step: 64}, {oldest: 900, step: 64}}, "0"},
	} {
		// A prune a year later must keep the backup with the keys, and must not change the answer.
		h := historyOf(tc.all)
		p := Pruning{History: h, ToDelete: map[*Backup]bool{}, Now: time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)}
		for _, b := range h.Backups[1 : len(h.Backups)-1] {
			p.ToDelete[b] = true
		}
		p.ToDelete[h.Backups[0]] = tc.after != ""
		plan := p.Plan()
		var left Facts
		for _, b := range h.Backups {
			if !plan.ToDelete[b] {
				left.Backups = append(left.Backups, new(*b))
			}
		}
		for when, e := range map[string]*Wipe{"before": h.Wipe(), "after": New(left).Current().Wipe()} {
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

func TestASurvivingKeyDoesNotHideTheBackupsInBetween(t *testing.T) {
	t.Parallel()
	for survivors, wantsMore := range map[int64]bool{1: true, 31: true, 32: false} {
		few := counted{oldest: 2, further: survivors - 1, keys: survivors}
		facts := historyOf([]counted{few, {oldest: 2, further: 63, keys: 900}, few}).t.facts
		facts.Backups = []*Backup{facts.Backups[0], facts.Backups[2]}
		if need := New(facts).Current().NeedForWipe(); need.IsEmpty() == wantsMore {
			t.Errorf("with %d surviving keys, it asks for %v", survivors, need.Backups)
		}
	}
}

// The writers cannot read, so the backup that shows the drain stays, too.
func TestAQueueKeepsOnlyTheBackupBeforeItsNewestDrain(t *testing.T) {
	t.Parallel()
	full, empty := counted{oldest: 2, keys: 100, isQueue: true}, counted{oldest: 2, keys: 1, isQueue: true}
	h := historyOf([]counted{full, empty, full, empty, empty})
	stays := h.Stays(time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC))
	if h.Wipe() != nil || len(stays) != 2 || stays[h.Backups[2]] == nil || stays[h.Backups[3]] == nil {
		t.Errorf("the alert is %+v, and these stay: %v", h.Wipe(), stays)
	}
}
