package snapshot

import (
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// history returns answers of a member that say that the named backups have the same
// history.
func history(names ...string) map[string]answer {
	answers := map[string]answer{}
	for _, name := range names {
		answers[name] = answer{relation: same}
	}
	return answers
}

// Two clusters with the same peer URLs and token have the same ID. A decreased revision
// shows that the history is another one.
func TestALineageContinuesUntilTheRevisionDecreases(t *testing.T) {
	t.Parallel()
	old := func(before, after int64, quorum bool) []*repository.Backup {
		return []*repository.Backup{{
			Schema: 1, Name: "old", ClusterID: "c", Lineage: "old", Quorum: quorum, CreatedAt: time.Unix(1, 0),
			RevisionBefore: before, RevisionAfter: after,
		}}
	}
	for name, tc := range map[string]struct {
		all           []*repository.Backup
		before, after int64
		quorum        bool
		proven        bool
		carried, warn bool
		none          bool
	}{
		"the first":                        {nil, 5, 5, true, false, false, false, false},
		"the first, without quorum":        {nil, 5, 5, false, false, false, false, true},
		"further on":                       {old(5, 5, true), 9, 9, true, true, true, false, false},
		"further on, without proof":        {old(5, 5, true), 9, 9, true, false, false, false, false},
		"the same":                         {old(5, 5, true), 5, 5, true, true, true, false, false},
		"overlapping streams":              {old(5, 9, true), 4, 6, true, true, true, false, false},
		"gone back":                        {old(5, 9, true), 4, 4, true, true, false, true, false},
		"behind without quorum":            {old(5, 9, true), 4, 4, false, true, true, false, false},
		"without quorum and proof":         {old(5, 9, true), 4, 4, false, false, false, false, true},
		"only one without quorum is older": {old(5, 9, false), 4, 4, true, false, false, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := &Saved{Manifest: &repository.Manifest{RevisionBefore: tc.before, RevisionAfter: tc.after, Quorum: tc.quorum}}
			e := earlier{backups: tc.all}
			if tc.proven {
				e.answers = history("old")
			}
			if err := s.setLineage(e); err != nil {
				t.Fatal(err)
			}
			got := s.Manifest.Lineage
			if (got == "old") != tc.carried || (len(s.Warnings) > 0) != tc.warn || (got == "") != tc.none {
				t.Errorf("lineage %q, warnings %q", got, s.Warnings)
			}
		})
	}
}

// A faster run may have stored a higher revision in the meantime. This does not begin a new
// lineage.
func TestASlowSaveBesideAFastOneStaysInTheLineage(t *testing.T) {
	t.Parallel()
	fast := &repository.Backup{
		Schema: 1, Name: "fast", ClusterID: "c", Lineage: "l", Quorum: true, CreatedAt: time.Unix(2, 0), Revision: 20, RevisionBefore: 20, RevisionAfter: 22,
	}
	for after, want := range map[int64]bool{20: true, 25: true, 19: false} {
		s := &Saved{Manifest: &repository.Manifest{ClusterID: "c", Quorum: true, Revision: 10, RevisionBefore: 9, RevisionAfter: after}}
		if err := s.setLineage(earlier{backups: []*repository.Backup{fast}, answers: history("fast")}); err != nil {
			t.Fatal(err)
		}
		if got := s.Manifest.Lineage == "l" && len(s.Warnings) == 0; got != want {
			t.Errorf("cluster at %d by the end: same lineage %t, %q; want %t", after, got, s.Warnings, want)
		}
	}
}

func TestSaveWarnsOfAWrongClock(t *testing.T) {
	t.Parallel()
	now := time.Unix(1000, 0)
	for ahead, want := range map[time.Duration]int{-time.Hour: 0, time.Minute: 0, time.Hour: 1} {
		s := &Saved{Manifest: &repository.Manifest{CreatedAt: now}}
		b := &repository.Backup{Name: "b", CreatedAt: now.Add(ahead)}
		s.setOrder([]*repository.Backup{b, b}, now) // one warning is enough
		if len(s.Warnings) != want {
			t.Errorf("%s ahead: %q, want %d warnings", ahead, s.Warnings, want)
		}
	}
}

// A restored cluster, or another one with the same ID, can have a higher revision than the
// last backup. Its log shows the difference.
func TestALogTooShortForItsRevisionBeginsALineage(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		index, newIndex uint64
		rev, newRev     int64
		carried         bool
	}{
		"one entry a revision":           {100, 150, 90, 140, true},
		"entries without a revision":     {100, 180, 90, 140, true},
		"a restore with a bump":          {100, 4, 90, 1_000_000_090, false},
		"a restore and many writes":      {100, 1004, 90, 1090, false},
		"the same revision":              {100, 98, 90, 90, true},
		"a snapshot that was overtaken":  {100, 60, 90, 80, true},
		"a backup that was not examined": {0, 4, 90, 140, true},
	} {
		t.Run(name, func(t *testing.T) {
			old := &repository.Backup{
				Schema: 1, Name: "old", Lineage: "old", Quorum: true, CreatedAt: time.Unix(1, 0), Revision: tc.rev, AppliedIndex: tc.index,
			}
			s := &Saved{Manifest: &repository.Manifest{Quorum: true, Revision: tc.newRev, RevisionAfter: max(tc.newRev, tc.rev), AppliedIndex: tc.newIndex}}
			if err := s.setLineage(earlier{backups: []*repository.Backup{old}, answers: history("old")}); err != nil {
				t.Fatal(err)
			}
			if got := s.Manifest.Lineage == "old" && len(s.Warnings) == 0; got != tc.carried {
				t.Errorf("carried on %t, %q; want %t", got, s.Warnings, tc.carried)
			}
		})
	}
}
