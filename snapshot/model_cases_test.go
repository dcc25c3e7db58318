package snapshot

import (
	"errors"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
)

// These are faults that TestModel has found. Unlike a seed, they stay the same when the simulation gets new steps.

// simulate runs some steps on a cluster whose backups have one lineage.
func simulate(t *testing.T, steps func(*simulation)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 0)
		s.ordinary, s.kubernetes = false, true
		steps(s)
	})
}

// beginAnew saves a base, and a segment after it that continues no other one.
func (s *simulation) beginAnew() *repository.Manifest {
	base := s.save(s.repo, SaveOptions{Base: changelog.LaterBase}, true)
	s.log = &logEnd{state: s.now, lineage: base.Lineage}
	s.write()
	s.storeSegment(s.now.revision)
	return base
}

func TestALogThatBeginsAnewNeedsItsBase(t *testing.T) {
	simulate(t, func(s *simulation) {
		s.beginAnew()
		base, last := s.beginAnew(), s.beginAnew()
		opts := retention.DeleteOptions{Names: []string{base.Name}, Now: time.Now}
		if _, err := retention.Delete(s.Context(), s.repo, opts); !errors.Is(err, retention.ErrProtected) {
			s.fail("deleting the base: %v", err)
		}
		opts.Force = true
		_, err := retention.Delete(s.Context(), s.repo, opts)
		s.must(err)
		if all := s.report().Windows; len(all) != 2 || all[0].Last != base.Revision || all[1].First != last.Revision {
			s.fail("list shows %+v", all)
		}
		s.checkReaders()
	})
}

func TestPruningKeepsAQuietTimeBeforeTheNextBackup(t *testing.T) {
	simulate(t, func(s *simulation) {
		s.policy = retention.Policy{Last: 1, Log: time.Hour}
		s.beginAnew()
		time.Sleep(5 * time.Hour)
		s.save(s.repo, SaveOptions{}, true)
		s.prune()
		if got := s.restoreLatest(repository.Moment{Time: time.Now().Add(-time.Minute)}); got.state != s.now {
			s.fail("got %v", got)
		}
	})
}

func TestABaseThatWasRolledBackIsRefused(t *testing.T) {
	simulate(t, func(s *simulation) {
		s.beginAnew()
		s.add(s.now.next())
		s.save(s.repo, SaveOptions{}, true)
		s.add(s.log.next())
		s.write()
		s.storeSegment(s.now.revision)
		if got := s.restoreLatest(atEnd); !errors.Is(got.err, errRolledBack) {
			s.fail("got %v", got)
		}
	})
}

func TestLatestIsFoundUnderAnOldName(t *testing.T) {
	simulate(t, func(s *simulation) {
		for range 2 * repository.FirstBatch {
			s.save(s.repo, SaveOptions{}, true)
		}
		s.write()
		s.skew = -2 * time.Hour
		s.save(s.repo, SaveOptions{}, true)
		if got := s.restoreLatest(repository.Moment{}); got.state != s.now {
			s.fail("got %v", got)
		}
	})
}

func TestOneWriteDoesNotAgeTheVerifiedBackup(t *testing.T) {
	simulate(t, func(s *simulation) {
		s.policy = retention.Policy{Last: 1}
		for range 20 {
			time.Sleep(day)
			s.saveUnlessUnchanged()
			s.verify(repository.ResultOK)
		}
		for days := range 10 {
			s.write()
			s.saveUnlessUnchanged()
			s.prune()
			if _, err := repository.Age(s.Context(), s.repo, "", time.Hour, 8*day, time.Now()); (err == nil) != (days < 8) {
				s.fail("%d days after the first write, age says: %v", days, err)
			}
			time.Sleep(day)
		}
	})
}

func TestTheNewestFilesOutliveTheirHost(t *testing.T) {
	simulate(t, func(s *simulation) {
		s.ordinary, s.kubernetes, s.encrypted, s.policy = true, false, true, retention.Policy{Last: 1}
		s.host = "cp1"
		first := s.save(s.repo, SaveOptions{Include: Include{Paths: []string{"/ca.key"}, Root: fstest.MapFS{"ca.key": {}}}}, true)
		s.host = "cp2"
		time.Sleep(2 * month)
		s.save(s.repo, SaveOptions{}, true)
		s.prune()
		if !s.report().has(first.Name) {
			s.fail("the only files are gone")
		}
	})
}

func TestNewUUIDsWithoutKubernetesAreNoOtherHistory(t *testing.T) {
	simulate(t, func(s *simulation) {
		s.ordinary, s.months, s.kubernetes, s.encrypted = true, true, false, true
		for range 3 {
			for range 3 {
				s.write()
			}
			s.save(s.repo, SaveOptions{}, true)
		}
		s.checkReaders()
	})
}
