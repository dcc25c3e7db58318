package snapshot

import (
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/retention"
)

// Two different pasts leave the same copy: a higher revision from a writer that cannot read, and a lower one with a later time. After
// the rollback, the higher one is the only backup of the lost writes. So it must also stay if a clock was just ahead.
func TestACopyCannotTellAClockThatWasAheadFromARollback(t *testing.T) {
	for name, past := range map[string]func(*simulation) (higher string){
		"a rollback": func(s *simulation) string {
			before := s.now
			s.write()
			higher := s.save(putOnly{s.repo}, SaveOptions{}, true)
			time.Sleep(time.Hour)
			s.now = before
			s.save(s.repo, SaveOptions{}, true)
			return higher.Name
		},
		"a clock that was ahead": func(s *simulation) string {
			s.skew = time.Hour
			s.save(s.repo, SaveOptions{}, true)
			s.write()
			return s.save(putOnly{s.repo}, SaveOptions{}, true).Name
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *simulation) {
				s.policy = retention.Policy{Last: 1}
				s.skewed = true
				higher := past(s)
				time.Sleep(day)
				s.copy()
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
		})
	}
}
