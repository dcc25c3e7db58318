package timeline

import "testing"

func TestWhereAWriterContinues(t *testing.T) {
	t.Parallel()
	latest := &Backup{Lineage: "l", Earliest: 10, Apart: []string{"apart"}}
	for name, tc := range map[string]struct {
		latest        *Backup
		segment, idle *Tip
		want          Joint
	}{
		"nothing":                  {nil, nil, &Tip{"l", 5}, Nowhere},
		"no backup":                {nil, &Tip{"l", 5}, nil, AfterSegment},
		"no log":                   {latest, nil, nil, AfterBase},
		"a log after the backup":   {latest, &Tip{"l", 10}, &Tip{"l", 10}, AfterSegment},
		"a log before the backup":  {latest, &Tip{"l", 5}, &Tip{"l", 5}, AfterSegment},
		"a quiet first base":       {latest, nil, &Tip{"l", 10}, AfterIdle},
		"a quiet base after a gap": {latest, &Tip{"l", 5}, &Tip{"l", 10}, AfterIdle},
		"a quiet new lineage":      {latest, &Tip{"x", 20}, &Tip{"l", 10}, AfterIdle},
		"a backup without proof":   {latest, &Tip{"x", 20}, &Tip{"x", 20}, AfterSegment},
		"lost segments":            {latest, nil, &Tip{"l", 11}, AfterBase},
		"a log of another history": {latest, &Tip{"apart", 5}, &Tip{"apart", 5}, AfterBase},
	} {
		if got := JointOf(tc.latest, tc.segment, tc.idle); got != tc.want {
			t.Errorf("%s: got %d, want %d", name, got, tc.want)
		}
	}
}
