package timeline

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// The lineages x and y of the package comment are b and a here, and its days are hours.
func TestTheExampleOfThePackageComment(t *testing.T) {
	t.Parallel()
	const recorded = "b100 b200 b300 a5-b a40-b a60-b"
	for _, tc := range []struct {
		drawing string
		keepLog time.Duration
		want    string
	}{
		{recorded, 0, "b100 b200 b300 a60-b [{a 60}]"},
		{recorded, 90 * time.Minute, "b100 b200 b300 a40-b a60-b [{a 40}]"},
		{"b100 b200 b300 a5 a40 a60", 0, "b100 b200 b300 a5 a60 [{a 60}]"},
	} {
		facts := draw(tc.drawing, logOf("a", 6, 70, hour(6)), logOf("b", 101, 350, hour(2)))
		p := keepingLast(facts, tc.keepLog)
		if s := p.History.Rollback(false); s == nil || s.Own.Revision != 70 || s.Earlier.Archived != 350 {
			t.Errorf("%s: got the rollback %+v, want one from 350 to 70", tc.drawing, s)
		}
		plan := p.Plan()
		kept := slices.DeleteFunc(slices.Clone(facts.Backups), func(b *Backup) bool { return plan.ToDelete[b] })
		if got := fmt.Sprint(names(kept), " ", plan.Cuts); got != tc.want {
			t.Errorf("%s with KeepLog %s: got %s, want %s", tc.drawing, tc.keepLog, got, tc.want)
		}
	}
}
