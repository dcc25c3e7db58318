package timeline

import (
	"strings"
	"testing"
)

// Backups without a sketch come from earlier releases, whose verdicts must stand.
func TestOnlyBackupsWithASketchKeepTheAlertBeyondACount(t *testing.T) {
	t.Parallel()
	full, empty, other := counted{oldest: 2, keys: 100}, counted{oldest: 900}, counted{oldest: 900, keys: 100}
	same, none, others := strings.Repeat("1", 64), strings.Repeat("0", 64), strings.Repeat("2", 64)
	for name, tc := range map[string]struct {
		sketches       []string
		goesBack, want bool
	}{
		"other keys":                           {[]string{same, none, others}, false, true},
		"the same keys":                        {[]string{same, none, same}, false, false},
		"other keys before the upgrade":        {[]string{"", "", ""}, false, false},
		"other keys after the upgrade":         {[]string{"", "", others}, false, false},
		"a higher revision":                    {[]string{same, none, same}, true, true},
		"a higher revision before the upgrade": {[]string{"", "", ""}, true, false},
		"a higher revision after the upgrade":  {[]string{"", "", others}, true, false},
	} {
		facts := historyOf([]counted{full, empty, other}).t.facts
		for i, b := range facts.Backups {
			b.Keys.KeyStats.Sketch = tc.sketches[i]
			if tc.goesBack && i > 0 {
				b.Lineage, b.Apart = "b", []string{"a"}
			}
		}
		if tc.goesBack {
			b := facts.Backups[1]
			b.Earliest, b.Latest, b.Reached = 1, 1, 1
		}
		h := New(facts).Current()
		got := h.Wipe() != nil || h.Rollback(false) != nil
		if got != tc.want {
			t.Errorf("%s: data is lost: %t, want %t", name, got, tc.want)
		}
	}
}
