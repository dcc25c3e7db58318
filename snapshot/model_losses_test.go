package snapshot

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// This file has the part of the model that knows the truth about rollbacks, and about losses that follow each other.

func TestModelOfLosses(t *testing.T) {
	need.FirstTier(t)
	t.Parallel()
	runSeeds(t, simulateLosses, firstTierSeeds)
}

// TestLongModelOfLosses accepts the flags of TestModel.
func TestLongModelOfLosses(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	runSeeds(t, simulateLosses, secondTierSeeds, 243, 433, 551, 700330, 700853)
}

// lossSimulation saves before and after each loss, so that the repository shows all of them.
type lossSimulation struct {
	*simulation
	overtakes bool     // a new installation passes the old revision before it is saved
	before    []string // the last backup before each loss that was neither accepted nor restored
}

func simulateLosses(t *testing.T, seed uint64) {
	s := &lossSimulation{simulation: newSimulation(t, seed)}
	s.ordinary, s.overtakes = false, s.kubernetes && seed%4 == 0 // only the UIDs prove another history
	s.saveByAnyWriter()
	steps := []func(){
		s.work, s.work, s.work, s.prune, s.prune, s.accept, s.restoreFirst,
		func() { s.loseData(s.rollBack) }, func() { s.loseData(s.loseDisk) }, func() { s.loseData(s.deleteKeys) },
	}
	for range 4 + s.IntN(10) {
		time.Sleep([]time.Duration{time.Hour, 2 * month}[s.IntN(2)])
		steps[s.IntN(len(steps))]()
		s.checkTruth()
	}
}

// work writes more revisions than a rollback loses.
func (s *lossSimulation) work() {
	for range 12 {
		s.write()
	}
	s.saveByAnyWriter()
}

func (s *lossSimulation) loseData(accident func()) {
	s.work()
	s.before = append(s.before, s.emptied.previous)
	old := s.now
	accident()
	if s.now.install != old.install && s.now.revision > old.revision { // only a writer that can read proves this loss
		s.save(s.repo, SaveOptions{}, true)
		return
	}
	s.saveByAnyWriter()
}

func (s *lossSimulation) loseDisk() {
	old := s.now.revision
	s.install()
	for s.overtakes && s.now.revision <= old {
		s.write()
	}
}

// accept gives up the lost data, with the printed IDs or with "all".
func (s *lossSimulation) accept() {
	ids := []string{timeline.AllLosses}
	loss, isLost := errors.AsType[repository.Loss](s.ageError())
	if isLost && s.oneIn(2) {
		ids = strings.Split(supersedeFlag.FindStringSubmatch(loss.Advice(s.repo.url))[1], ",")
	}
	s.note("accepting %s", ids)
	s.save([]store.Store{s.repo, putOnly{s.repo}}[s.IntN(2)], SaveOptions{Supersede: ids}, true)
	s.before = nil
}

// restoreFirst restores the backup from before all losses, with a revision that the cluster has never had.
func (s *lossSimulation) restoreFirst() {
	if len(s.before) == 0 {
		return
	}
	s.now = slices.MaxFunc(s.states, func(a, b *state) int { return cmp.Compare(a.revision, b.revision) })
	s.restoreWithBump(s.backups[s.before[0]])
	s.saveByAnyWriter()
	s.before = nil
}

// checkTruth checks that age and list report a loss if, and only if, there is one, and that the data is still there.
func (s *lossSimulation) checkTruth() {
	r := s.report()
	loss, isLost := errors.AsType[repository.Loss](r.ageErr)
	if want := len(s.before) > 0; isLost != want || (len(r.losses) > 0) != want {
		s.fail("data is lost after %q, but age says %v, and list %v", s.before, r.ageErr, r.losses)
	}
	if !isLost {
		return
	}
	named := loss.Before()
	if named == nil || !slices.Contains(s.before, named.Name) || *named != *r.losses[0].Before() {
		s.fail("data is lost after %q, but age names %+v, and list %+v", s.before, named, r.losses[0].Before())
	}
	for _, name := range []string{s.before[0], s.before[len(s.before)-1]} {
		if !r.has(name) {
			s.fail("%s is gone, although its data is not back", name)
		}
	}
}
