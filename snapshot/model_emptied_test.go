package snapshot

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// This file has the checks of TestModel for the alert about an emptied cluster.

// handful is the number of keys whose deletion raises no alert.
const handful = 5

// emptiedTruth follows all saves of an ordinary cluster, also those that are pruned later.
type emptiedTruth struct {
	after  string   // the last backup before the cluster was first emptied; "" if it is not
	losses []string // that backup, and those before the later losses that stay

	previous string
	*state                     // of previous
	states   map[string]*state // of the losses
}

func (e *emptiedTruth) add(name string, now *state, supersede []string) {
	if e.state != nil && e.born != now.born && e.keys()-now.keys() > handful && 4*now.keys() < e.keys() {
		isReplaced := func(before string) bool { return before != e.after && 2*e.keys() >= e.states[before].keys() }
		e.losses = append(slices.DeleteFunc(e.losses, isReplaced), e.previous)
		if e.states == nil {
			e.states = map[string]*state{}
		}
		e.states[e.previous] = e.state
	}
	restored := slices.IndexFunc(e.losses, func(before string) bool { return e.states[before].born == now.born })
	if restored >= 0 { // that backup is from before the later losses, too
		e.losses = e.losses[:restored]
	}
	e.losses = slices.DeleteFunc(e.losses, func(before string) bool { return slices.Contains(supersede, repository.ShortID(before)) })
	e.after = append(slices.Clone(e.losses), "")[0]
	e.previous = name
	e.state = now
}

// explains reports whether the result of age is the alert for this truth, or no error if there is none.
func (e *emptiedTruth) explains(err error) bool {
	if err == nil || e.after == "" {
		return err == nil && e.after == ""
	}
	return strings.Contains(err.Error(), "lost data: most keys have vanished after backup "+repository.ShortID(e.after))
}

func (s *simulation) ageError() error {
	_, err := repository.Age(s.Context(), s.repo, s.cluster, 0, 0, time.Now())
	return err
}

// checkAlert checks that age fails if, and only if, the cluster is emptied. It reports whether it is.
func (s *simulation) checkAlert() bool {
	if err := s.ageError(); !s.emptied.explains(err) {
		s.fail("the cluster is emptied after %q, but age says: %v", s.emptied.after, err)
	}
	return s.emptied.after != ""
}

// acceptWipe follows the advice of age, which must end the alert.
func (s *simulation) acceptWipe() {
	alert, _ := errors.AsType[repository.Loss](s.ageError())
	ids := strings.Split(supersedeFlag.FindStringSubmatch(alert.Advice(s.repo.url))[1], ",")
	repo := store.Store(s.repo)
	if s.oneIn(2) {
		repo = putOnly{repo}
	}
	s.note("accepting the loss after %s through %T", ids, repo)
	s.save(repo, SaveOptions{Supersede: ids}, true)
	if s.checkAlert() && slices.Contains(ids, repository.ShortID(s.emptied.after)) { // this backup may show the next loss
		s.fail("the advice of age has not ended the alert")
	}
}

// checkAlertAfterRestores empties the cluster, and restores the emptied data under the same ID. The alert and the last backup with
// the keys must outlast that, and the pruning of all histories. A restore of that backup, or the advice, must then end the alert.
func (s *simulation) checkAlertAfterRestores() {
	s.write()
	for s.now.keys() <= handful {
		s.write()
	}
	s.saveByAnyWriter()
	s.deleteKeys()
	s.saveByAnyWriter()
	s.ordinary = false
	for range 1 + s.IntN(2) {
		s.restoreWithBump(s.now)
		s.saveByAnyWriter()
		s.checkAlert()
	}
	time.Sleep(2 * month)
	s.saveByAnyWriter()
	s.prune()
	s.followPruneAdvice()
	if !s.checkAlert() || !s.report().has(s.emptied.after) {
		s.fail("the last backup with the keys, %q, is gone", s.emptied.after)
	}
	if s.oneIn(2) {
		s.acceptWipe()
		return
	}
	s.restoreWithBump(s.backups[s.emptied.after])
	s.saveByAnyWriter()
	if s.checkAlert() {
		s.fail("a restore of the keys has not ended the alert")
	}
}

func (s *simulation) saveByAnyWriter() {
	s.save([]store.Store{s.repo, putOnly{s.repo}}[s.IntN(2)], SaveOptions{}, true)
}

// restoreWithBump gives the cluster the keys of a state, a higher revision and a new raft log. It keeps its ID.
func (s *simulation) restoreWithBump(source *state) {
	time.Sleep(time.Hour)
	next := source.next()
	next.born = source.born
	next.revision = s.now.revision + 1000
	next.extra = 3 - next.revision
	s.add(next)
	s.note("restored state %d as revision %d", source.id, next.revision)
}
