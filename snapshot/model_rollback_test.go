package snapshot

import (
	"errors"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// This file has the part of the model that begins with a rollback that no writer has noticed. TestModel rarely gets there.

func TestModelOfRollbacks(t *testing.T) {
	need.FirstTier(t)
	t.Parallel()
	runSeeds(t, simulateRollback, firstTierSeeds)
}

// TestLongModelOfRollbacks accepts the flags of TestModel.
func TestLongModelOfRollbacks(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	runSeeds(t, simulateRollback, secondTierSeeds,
		102417, // a prune deletes the log after the only other backup
		900029, // a prune deletes the segment that shows the rollback
	)
}

func simulateRollback(t *testing.T, seed uint64) {
	s := newSimulation(t, seed)
	s.ordinary = false
	s.archive()
	s.saveAndRollBack(SaveOptions{})
	s.archive()
	s.checkReaders()
	for range 3 {
		[]func(){s.lose, s.prune, s.step}[s.IntN(3)]()
		s.checkReaders()
	}
}

// saveAndRollBack saves some writes, and then replaces them by more writes after the end of the log. So neither the archiver nor
// the revisions show the rollback.
func (s *simulation) saveAndRollBack(opts SaveOptions) *repository.Manifest {
	s.write()
	m := s.save(s.repo, opts, true)
	s.now = s.log.state
	s.note("rolled back to revision %d", s.now.revision)
	for s.now.revision <= m.Revision {
		s.write()
	}
	return m
}

func TestOnlyTheLossOfOneSegmentHidesARollback(t *testing.T) {
	simulate(t, func(s *simulation) {
		first := s.beginAnew()
		before := s.now.revision
		rolledBack := s.saveAndRollBack(SaveOptions{})
		s.storeSegment(rolledBack.Revision)
		s.storeSegment(s.now.revision)
		if got := s.restoreLatest(atEnd); got.orInstead().state != s.now || got.orInstead().base.Name != first.Name {
			s.fail("got %v, and then %v", got, got.orInstead())
		}
		s.loseSegment(before)
		if got := s.restoreLatest(atEnd); !errors.Is(got.err, errRolledBack) {
			s.fail("without an older segment: %v", got)
		}
		s.loseSegment(rolledBack.Revision)
		if got := s.restoreLatest(atEnd); !errors.Is(got.err, errUndetectable) {
			s.fail("without the segment that has the revision of the base: %v", got)
		}
	})
}

// The log is cut where the kept windows begin. An older backup that stays for another reason may still lead into the rest.
func TestPruningKeepsTheSegmentThatShowsARollback(t *testing.T) {
	simulate(t, func(s *simulation) {
		s.policy = retention.Policy{Last: 1}
		s.beginAnew()
		rolledBack := s.saveAndRollBack(SaveOptions{Include: Include{Paths: []string{"/ca.key"}, Root: fstest.MapFS{"ca.key": {}}}})
		s.write()
		s.storeSegment(rolledBack.Revision)
		s.storeSegment(s.now.revision)
		s.save(s.repo, SaveOptions{Base: changelog.LaterBase}, true)
		s.prune()
		if got := s.restoreLatest(repository.Moment{Revision: rolledBack.Revision + 1}); !errors.Is(got.err, errRolledBack) {
			s.fail("got %v", got)
		}
	})
}

// loseSegment deletes the manifest of the segment that ends with a revision.
func (s *simulation) loseSegment(last int64) {
	objects, err := s.repo.List(s.Context(), changelog.Folder(s.cluster))
	s.must(err)
	s.hurt = true
	for _, o := range objects {
		if changelog.LastIn(o.Key) == last {
			s.must(s.repo.Delete(s.Context(), o.Key))
			s.hurtKeys = append(s.hurtKeys, o.Key)
		}
	}
}
