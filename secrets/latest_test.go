package secrets

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/need"
)

func heap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // the first one may leave some memory to sweep
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// In a cluster without encryption, a scan can have a finding for each object. Its
// memory must not grow with their names.
func TestLongMemoryForEachKey(t *testing.T) {
	need.SecondTier(t)
	const keys, perKey = 1_000_000, 36 // perKey includes a table that is half empty after it doubled
	before := heap()
	tally := newTally(newScope([]string{"/registry"}, Options{}), Options{MostNamed: 100})
	l := newLatest(tally, true)
	j := newJudge(Options{}, tally.scope)
	plain := class{Resource: "secrets", State: Plain}
	for i := range keys {
		key := fmt.Appendf(nil, "/registry/secrets/a-namespace-with-a-long-name/object-%08d", i)
		l.add(l.keys.ID(key), j.version(plain, key, stamp{mod: int64(i)}))
	}
	if used := heap() - before; used > keys*perKey {
		t.Errorf("%d keys take %d bytes each, want at most %d", keys, used/keys, perKey)
	}
	l.addLive()
	tally.finish(Options{})
	r := tally.report
	if len(r.Findings) != 100 || r.NotNamed != keys-100 || len(r.Summary) != 1 || r.Summary[0].Count != keys {
		t.Errorf("%d findings listed, %d omitted, counts %v", len(r.Findings), r.NotNamed, r.Summary)
	}
}

// The counts and the findings must be correct for every sequence of versions.
func TestLatest(t *testing.T) {
	plain, sealed := class{Resource: "secrets", State: Plain}, class{Resource: "secrets", State: Encrypted, Provider: "aescbc", Key: "k"}
	broken := sealed
	broken.open = openResult{checked: true, reason: "no key decrypts it"}
	for name, tc := range map[string]struct {
		versions []*class // of one key, nil for a deletion
		want     string
	}{
		"written once":                            {[]*class{&plain}, "live plain 1; named live"},
		"rewritten":                               {[]*class{&plain, &sealed}, "live encrypted 1, history plain 1; named history"},
		"rewritten in clear text":                 {[]*class{&sealed, &plain}, "live plain 1, history encrypted 1; named live"},
		"deleted":                                 {[]*class{&plain, nil}, "history plain 1; named history"},
		"deleted and created again":               {[]*class{&plain, nil, &plain}, "live plain 1, history plain 1; named live history"},
		"only a deletion":                         {[]*class{nil}, "; named"},
		"one that cannot be decrypted":            {[]*class{&broken, &sealed}, "live encrypted 1, history encrypted 1; named, closed history"},
		"versions that differ only in decryption": {[]*class{&sealed, &broken, &sealed}, "live encrypted 1, history encrypted 2; named, closed history"},
	} {
		t.Run(name, func(t *testing.T) {
			tally := newTally(newScope([]string{"/registry"}, Options{}), Options{})
			l, j := newLatest(tally, true), newJudge(Options{}, tally.scope)
			for i, c := range tc.versions {
				var v version
				if c != nil {
					v = j.version(*c, []byte("/registry/secrets/ns/a"), stamp{mod: int64(i + 1)})
				}
				l.add(l.keys.ID([]byte("/registry/secrets/ns/a")), v)
			}
			l.addLive()
			tally.finish(Options{})
			if got := brief(tally.report); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

func brief(r *Report) string {
	text := ""
	for i, c := range r.Summary {
		if i > 0 {
			text += ", "
		}
		text += fmt.Sprintf("%s %s %d", c.Place, c.State, c.Count)
	}
	text += "; named"
	for _, f := range r.Findings {
		text += " " + string(f.Place)
	}
	for _, u := range r.Unopened {
		text += ", closed " + string(u.Place)
	}
	return text
}
