package watch

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// One archiver had a clock that was hours ahead. The times of the next ones soon count again, and --to-time finds the
// right revisions.
func TestAClockThatWasAheadIsCorrected(t *testing.T) {
	t.Parallel()
	noon := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	repo := store.NewFolder(t.TempDir())
	var reports []Seen
	s := newSegments(Follower{
		Seen: func(seen Seen) { reports = append(reports, seen) },
		Store: func(ctx context.Context, m *changelog.Manifest, data []byte) error {
			return m.Store(ctx, repo, bytes.NewReader(data))
		},
	})
	rev := int64(5)
	change := func(minutes, ahead time.Duration) {
		t.Helper()
		s.addPuts(t, rev, 0)
		at := noon.Add((minutes + ahead) * time.Minute)
		if err := s.addReading(t.Context(), reading{Revision: rev, From: at, To: at}); err != nil {
			t.Fatal(err)
		}
		rev++
	}
	for minute := range time.Duration(60) {
		switch {
		case minute >= 20 && minute < 30:
			change(minute, 300)
		default:
			change(minute, 0)
		}
		if minute%7 == 0 { // another run continues the log
			if err := s.seal(t.Context()); err != nil {
				t.Fatal(err)
			}
			next := newSegments(*s.Follower)
			next.end, next.times = s.end, s.Follower.begin(s.end).times
			s = next
		}
	}
	if err := s.seal(t.Context()); err != nil {
		t.Fatal(err)
	}
	corrected := 0
	for _, seen := range reports {
		if seen.Corrected {
			corrected++
			if seen.Behind < 4*time.Hour || seen.Revision != 5+40 {
				t.Errorf("corrected by %s at revision %d, want about 5 hours at revision 45", seen.Behind, seen.Revision)
			}
		}
	}
	if corrected != 1 {
		t.Errorf("the log was corrected %d times, want once", corrected)
	}

	log := &changelog.Log{Repository: repo, ClusterID: s.end.ClusterID, Lineage: "l"}
	h, err := log.History(t.Context(), 4, changelog.End)
	if err != nil {
		t.Fatal(err)
	}
	if h.Broken != nil {
		t.Fatal(h.Broken)
	}
	base := changelog.Mark{Revision: 4, From: noon.Add(-time.Minute), To: noon.Add(-time.Minute)}
	for minute, want := range map[time.Duration]struct{ found, next int64 }{
		-1: {4, 5}, 0: {5, 6}, 19: {24, 45}, 25: {24, 45}, 39: {24, 45}, 40: {45, 46}, 50: {55, 56}, 59: {64, 0},
	} {
		found, next, err := log.At(t.Context(), h, base, noon.Add(minute*time.Minute))
		if err != nil {
			t.Errorf("minute %d: %v", minute, err)
			continue
		}
		got := int64(0)
		if next != nil {
			got = next.Revision
		}
		if found.Revision != want.found || got != want.next {
			t.Errorf("minute %d: revision %d, then %d; want %d, then %d", minute, found.Revision, got, want.found, want.next)
		}
	}
}

func TestTimesDecreaseOnlyAfterAClockThatWasAhead(t *testing.T) {
	t.Parallel()
	type step struct{ clock, want int } // in minutes
	for name, steps := range map[string][]step{
		"a right clock":                     {{0, 0}, {1, 1}, {60, 60}},
		"a little behind":                   {{10, 10}, {9, 10}, {10, 10}, {11, 11}},
		"behind for a short time":           {{100, 100}, {5, 100}, {14, 100}, {101, 101}, {102, 102}},
		"behind for long":                   {{100, 100}, {5, 100}, {14, 100}, {15, 15}, {16, 16}},
		"behind, and again after a jump":    {{100, 100}, {5, 100}, {101, 101}, {16, 101}, {17, 101}},
		"behind, and then even further":     {{100, 100}, {50, 100}, {5, 100}, {14, 100}, {15, 15}},
		"behind until the log is caught up": {{14, 14}, {5, 14}, {12, 14}, {13, 14}, {15, 15}},
	} {
		var line markTimes
		zero := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
		for i, s := range steps {
			at := zero.Add(time.Duration(s.clock) * time.Minute)
			m, _, _ := line.add(changelog.Mark{From: at, To: at}, time.Time{})
			if got := int(m.To.Sub(zero) / time.Minute); got != s.want {
				t.Errorf("%s, step %d: minute %d, want %d", name, i, got, s.want)
			}
		}
	}
}

func TestASmallStepBackIsReported(t *testing.T) {
	t.Parallel()
	var behind time.Duration
	s := newSegments(Follower{Seen: func(seen Seen) { behind = seen.Behind }})
	s.addPuts(t, 5, 0)
	for _, second := range []int64{100, 70} {
		at := time.Unix(second, 0)
		if err := s.addReading(t.Context(), reading{Revision: 5, From: at, To: at, readAt: time.Unix(1, 0)}); err != nil {
			t.Fatal(err)
		}
	}
	if behind.Round(time.Second) != 30*time.Second {
		t.Errorf("the clock is %s behind, want 30s", behind)
	}
}

// Either clock can be the right one, so the marks must contain the times of both. This also holds after a new connection.
func TestAClockThatIsSetBackMakesNoChangeOlder(t *testing.T) {
	t.Parallel()
	var marks []changelog.Mark
	s := newSegments(Follower{Seen: func(seen Seen) { marks = append(marks, seen.Mark) }})
	noon := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	const step = 30 * time.Second
	for passed := time.Duration(0); passed < TrustAfter+2*step; passed += time.Second {
		right, clock := noon.Add(passed), noon.Add(passed)
		if passed >= step {
			clock = clock.Add(-step)
		}
		s = s.begin(s.end)
		if err := s.addReading(t.Context(), reading{Revision: 4, From: clock, To: clock, readAt: right}); err != nil {
			t.Fatal(err)
		}
		m := marks[len(marks)-1]
		if passed < TrustAfter && (!m.To.Equal(right) || m.From.After(changelog.Later(clock, noon.Add(step)))) {
			t.Fatalf("after %s: %+v, want %s to %s", passed, m, clock, right)
		}
		if passed > 0 && !m.To.After(marks[len(marks)-2].To) {
			t.Fatalf("after %s: %s is not later than the mark before", passed, m.To)
		}
	}
	if last := marks[len(marks)-1]; last.To.Sub(last.From) >= time.Second {
		t.Errorf("the last mark is %+v, want the time of the clock", last)
	}
}
