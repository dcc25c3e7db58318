package snapshot

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/retention"
)

// These tests give the reasons for the exceptions in TestModelOfClocks. Each builds several pasts that leave the same repository.

// past saves some backups within ten days.
type past func(*simulation)

// compareCopies fails unless the copies of some pasts show the same facts. It then runs some steps on each copy.
func compareCopies(t *testing.T, pasts []past, then func(*simulation)) {
	t.Parallel()
	var facts []string
	for _, p := range pasts {
		synctest.Test(t, func(t *testing.T) {
			s := newSimulation(t, 0)
			s.ordinary = false
			s.kubernetes = true
			s.encrypted = true
			s.skewed = true
			p(s)
			sleepUntil(10 * day)
			s.copy()
			facts = append(facts, s.describeBackups())
			then(s)
		})
	}
	if len(slices.Compact(slices.Clone(facts))) > 1 {
		t.Errorf("a reader can tell the pasts apart:\n%s", strings.Join(facts, "\n"))
	}
}

// sleepUntil waits for a time on the clock of a simulation, which begins with the year 2000.
func sleepUntil(sinceStart time.Duration) {
	time.Sleep(time.Until(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC).Add(sinceStart)))
}

// describeBackups returns what a reader knows about the backups, without the random names.
func (s *simulation) describeBackups() (text string) {
	for _, b := range s.report().Backups {
		f := b.Facts()
		text += fmt.Sprintln(f.Created, f.Order, f.Arrived, f.Latest, f.RaftIndex, len(f.Joined), len(f.Apart), f.Unproven, *f.Keys.KeyStats)
	}
	return text
}

// saveAt lets a job with some clock save one more revision.
func (s *simulation) saveAt(sinceStart, skew time.Duration) {
	sleepUntil(sinceStart)
	s.add(s.now.next())
	s.skew = skew
	s.save(s.repo, SaveOptions{}, true)
}

// After the rollback, the higher revision is the only backup of the lost writes, so it must also stay if a clock was just ahead.
// It has arrived late. Otherwise the writer of the lower revision would have recorded the rollback.
func TestACopyCannotTellAClockThatWasAheadFromARollback(t *testing.T) {
	var higher string
	rollback := func(s *simulation) {
		before := s.now
		sleepUntil(2 * time.Hour)
		s.add(s.now.next())
		s.add(s.now.next())
		spool := newBucket("spool/")
		higher = s.save(putOnly{spool}, SaveOptions{}, true).Name
		s.now = before
		s.saveAt(3*time.Hour, 0)
		_, err := CopyBackups(s.Context(), spool, s.repo, CopyOptions{})
		s.must(err)
	}
	ahead := func(s *simulation) {
		s.saveAt(time.Hour, 2*time.Hour)
		sleepUntil(2 * time.Hour)
		s.add(s.now.next())
		higher = s.save(putOnly{s.repo}, SaveOptions{}, true).Name
	}
	compareCopies(t, []past{rollback, ahead}, func(s *simulation) {
		s.policy = retention.Policy{Last: 1}
		for range 5 {
			s.write()
			s.save(s.repo, SaveOptions{}, true)
		}
		time.Sleep(2 * month)
		s.prune()
		if !s.report().has(higher) {
			s.fail("backup %s is gone", higher)
		}
	})
}

// The second backup is nine days older than the first one. In a copy, either clock can be the wrong one, or both. So pruning cannot
// depend on whether a right clock has exposed it. And it must stay: if the first clock was ahead, no other backup reaches back so far.
func TestACopyCannotTellWhichClockHasExposedAnother(t *testing.T) {
	withClocks := func(first, second time.Duration) past {
		return func(s *simulation) {
			s.saveAt(9*day+time.Hour-first, first)
			s.saveAt(2*time.Hour-second, second)
			s.saveAt(9*day+3*time.Hour, 0)
			s.saveAt(9*day+4*time.Hour, -9*day)
			s.saveAt(9*day+5*time.Hour, 0)
		}
	}
	pasts := []past{withClocks(0, -9*day), withClocks(-4*time.Minute, -9*day), withClocks(9*day, 0)}
	compareCopies(t, pasts, func(s *simulation) {
		s.policy = retention.Policy{Daily: 3}
		before := s.report().Backups
		s.prune()
		after := s.report()
		for i, want := range []bool{false, true, false, true, true} {
			if name := before[i].Name; after.has(name) != want {
				s.fail("backup %s stays: %t, want %t", name, !want, want)
			}
		}
	})
}
