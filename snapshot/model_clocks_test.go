package snapshot

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// This file has the part of the model in which several hosts save one cluster on a schedule, each by its own clock.

const (
	nextYear = 400 * day
	oneRound = 10 * time.Minute // all hosts save within this time
)

// rareClockSeeds are the rareSeeds of this model.
var rareClockSeeds = []int{
	100601, 104624, // a prune changes the histories
	101168, 514042, 600706, // a second prune deletes more
	102031,         // a prune refuses its own plan
	103866,         // age advises a deletion that is refused
	104020,         // latest changes with a prune
	101454, 104665, // one wrong clock exposes another one
	100466, 101006, 103529, 600038, // a copy looks like a rollback
	123708, 200273, // after a prune, one cluster counts as two
	701393, 702787, 702815, // a save misses the last backup after one from the future
}

func TestModelOfClocks(t *testing.T) {
	need.FirstTier(t)
	t.Parallel()
	runSeeds(t, simulateClocks, firstTierSeeds)
}

// TestLongModelOfClocks accepts the flags of TestModel.
func TestLongModelOfClocks(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	runSeeds(t, simulateClocks, secondTierSeeds, rareClockSeeds...)
}

// clockHost is a machine with a backup job.
type clockHost struct {
	name      string
	skew      time.Duration
	writeOnly bool
}

// stamp is the truth about the time of a backup.
type stamp struct {
	name     string
	at, said time.Time // when it was saved, and what its manifest says
	order    time.Time // by which readers sort it
	// isExposed means that the repository had a backup with a later time when this one was saved, from a clock that was not ahead.
	// So the clock of an exposed backup is always behind, and a right clock never loses a promise by this.
	isExposed bool
	isCopied  bool // the store no longer knows when it has arrived
}

func (s stamp) isRight() bool  { return s.at.Equal(s.said) }
func (s stamp) isAhead() bool  { return s.said.After(s.at) }
func (s stamp) isBehind() bool { return s.said.Before(s.at) }

// looksRolledBack reports whether readers take a backup for older than one of some earlier ones, which have lower revisions. Only
// a writer that cannot read allows that. The arrival corrects a clock that was ahead, except in a copy. It never corrects one that
// was behind, because an upload can be late.
func (s stamp) looksRolledBack(earlier []stamp) bool {
	isMisplaced := slices.ContainsFunc(earlier, func(e stamp) bool { return e.order.After(s.order) })
	return isMisplaced && (s.isBehind() || s.isCopied)
}

// clockSimulation is a simulation in which nothing but clocks goes wrong.
type clockSimulation struct {
	*simulation
	hosts  []clockHost
	stamps []stamp // of the backups that exist, oldest first
	// wasAhead means that the clock of a host was ahead for a long time.
	wasAhead bool
}

func simulateClocks(t *testing.T, seed uint64) {
	c := &clockSimulation{simulation: newSimulation(t, seed)}
	c.ordinary = false
	c.skewed = true
	c.policy = []retention.Policy{{Last: 3}, {Daily: 3}, {Hourly: 4, Daily: 2}, {Daily: 2, Weekly: 2}, {Within: day, Daily: 3}}[c.IntN(5)]
	c.hosts = []clockHost{{name: "cp1"}}
	for _, name := range []string{"cp2", "cp3"} {
		skews := []time.Duration{0, -4 * time.Minute, -2 * time.Hour, -9 * day, 4 * time.Minute, 9 * day}
		c.hosts = append(c.hosts, clockHost{name: name, skew: skews[c.IntN(len(skews))], writeOnly: c.oneIn(5)})
	}
	c.wasAhead = slices.ContainsFunc(c.hosts, func(host clockHost) bool { return host.skew > 0 })
	interval := []time.Duration{time.Hour, 6 * time.Hour, day, day, 4 * day}[c.IntN(5)]
	c.note("instead: %+v, %+v, every %s", c.policy, c.hosts, interval)
	rounds := 4 + c.IntN(8)
	futureRound := c.IntN(2 * rounds) // half of the repositories have none
	for round := range rounds {
		c.runJobs(interval)
		if round == futureRound {
			c.saveOn(clockHost{name: "cp2", skew: nextYear})
		}
		if c.oneIn(12) {
			c.copyRepository()
		}
		if c.oneIn(2) {
			c.pruneAndCheckReach()
		}
	}
	c.checkRecovery()
}

// runJobs lets most hosts save, in any order, soon after the next interval has begun.
func (c *clockSimulation) runJobs(interval time.Duration) {
	time.Sleep(time.Until(time.Now().Truncate(interval).Add(interval)))
	for _, i := range c.Perm(len(c.hosts)) {
		if !c.oneIn(5) {
			c.saveOn(c.hosts[i])
		}
	}
}

func (c *clockSimulation) saveOn(host clockHost) {
	c.write()
	c.host = host.name
	c.skew = host.skew
	repo := store.Store(c.repo)
	if host.writeOnly {
		repo = putOnly{repo}
	}
	m := c.save(repo, SaveOptions{}, true)
	exposes := func(earlier stamp) bool { return !earlier.isAhead() && earlier.said.After(m.CreatedAt) }
	s := stamp{name: m.Name, at: m.CreatedAt.Add(-host.skew), said: m.CreatedAt, order: m.Order(), isExposed: slices.ContainsFunc(c.stamps, exposes)}
	c.stamps = append(c.stamps, s)
}

// copyRepository continues with a copy. The right clock saves last: a reader finds a newest backup with an old name by its arrival,
// which a copy loses.
func (c *clockSimulation) copyRepository() {
	c.saveOn(c.hosts[0])
	time.Sleep(10 * time.Minute)
	c.copy()
	for i := range c.stamps {
		c.stamps[i].isCopied = true
	}
}

// keptOf returns the backups that the rules keep if only some exist, and their times are believed.
func (c *clockSimulation) keptOf(exists func(stamp) bool) (kept []stamp) {
	all := slices.DeleteFunc(slices.Clone(c.stamps), func(s stamp) bool { return !exists(s) })
	slices.SortStableFunc(all, func(a, b stamp) int { return b.said.Compare(a.said) })
	counts := map[time.Duration]int{time.Nanosecond: c.policy.Last, time.Hour: c.policy.Hourly, day: c.policy.Daily, 7 * day: c.policy.Weekly}
	for length, count := range counts { // the zero time is a Monday
		inOnePeriod := func(a, b stamp) bool { return a.said.Truncate(length).Equal(b.said.Truncate(length)) }
		newest := slices.CompactFunc(slices.Clone(all), inOnePeriod)
		kept = append(kept, newest[:min(count, len(newest))]...)
	}
	return kept
}

// pruneAndCheckReach checks that the wrong clocks have cost the backups with a right one nothing.
func (c *clockSimulation) pruneAndCheckReach() {
	promised := c.keptOf(stamp.isRight)
	reach := time.Now()
	if slices.ContainsFunc(c.stamps, func(s stamp) bool { return s.isCopied }) {
		promised, reach = c.promisedAfterCopy()
	}
	isRecent := false // a right clock has shown that
	for _, s := range c.stamps {
		isRecent = isRecent || (s.isRight() && time.Since(s.at) < c.policy.Within)
		if isRecent {
			promised = append(promised, s)
		}
	}
	c.prune()
	left := c.report()
	for _, s := range promised {
		if !left.has(s.name) {
			c.fail("backup %s, saved at %s, is gone", s.name, s.at.UTC())
		}
	}
	c.stamps = slices.DeleteFunc(c.stamps, func(s stamp) bool { return !left.has(s.name) })
	if len(c.stamps) > 0 && c.stamps[0].at.After(reach) {
		c.fail("the backups reach back to %s instead of %s", c.stamps[0].at.UTC(), reach.UTC())
	}
}

// promisedAfterCopy returns the backups that must stay in a copy, and how far back they must reach. There, only the order of the
// backups exposes a clock. One that is ahead looks right when its time has come, so its backups can take the place of others.
func (c *clockSimulation) promisedAfterCopy() (promised []stamp, reach time.Time) {
	promised = c.keptOf(func(s stamp) bool { return !s.isExposed && !repository.InFuture(s.said, time.Now()) })
	reach = time.Now()
	for _, s := range promised {
		if end := s.at.Add(oneRound); s.isRight() && end.Before(reach) {
			reach = end
		}
	}
	if c.wasAhead {
		return nil, reach
	}
	return promised, reach
}

var deleteCommand = regexp.MustCompile(`snapshot delete \S+ (\S+)`)

// keptForRollbacks returns the backups that a real rollback would need: those up to the last one that looks rolled back, which seem
// to be an earlier history, and the next one, which shows the lower revision.
func (c *clockSimulation) keptForRollbacks() []stamp {
	sorted := slices.SortedStableFunc(slices.Values(c.stamps), func(a, b stamp) int { return a.order.Compare(b.order) })
	for i, s := range slices.Backward(sorted) {
		if s.looksRolledBack(c.stamps[:slices.Index(c.stamps, s)]) {
			return sorted[:i+2]
		}
	}
	return nil
}

// checkRecovery lets only the host with the right clock save. The warnings must then end, and the extra backups must go.
func (c *clockSimulation) checkRecovery() {
	corrected := time.Now()
	for range 5 {
		time.Sleep(10 * day)
		c.warnings = nil
		c.saveOn(c.hosts[0])
	}
	if len(c.warnings) > 0 {
		c.fail("long after the last wrong clock, a save says %q", c.warnings)
	}
	c.pruneAndCheckReach()
	r := c.report()
	forFiles := slices.Concat(neededForFiles(r.Backups, month+day))
	forRollbacks := c.keptForRollbacks()
	var needless []string
	witnesses := 0 // each backup that stays for its files can need one, and so can one for a rollback that seems to be behind
	for i, s := range c.stamps {
		switch {
		case s.at.After(corrected), s.said.After(time.Now()):
		case slices.Contains(forFiles, s.name):
			witnesses++
		case slices.Contains(forRollbacks, s):
			if slices.ContainsFunc(c.stamps[:i], func(earlier stamp) bool { return earlier.said.After(s.said) }) {
				witnesses++
			}
		default:
			needless = append(needless, s.name)
		}
	}
	if len(needless) > witnesses {
		c.fail("%q outlive the wrong clocks", needless)
	}
	if advice := deleteCommand.FindStringSubmatch(strings.Join(r.age.Notes, "\n")); advice != nil {
		_, err := retention.Delete(c.Context(), c.repo, retention.DeleteOptions{Names: advice[1:], Now: time.Now})
		c.must(err)
	}
	if said := strings.Join(c.report().age.Notes, "\n"); strings.Contains(said, "future") {
		c.fail("age has no way out of: %s", said)
	}
}
