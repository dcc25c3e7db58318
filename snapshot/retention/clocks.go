package retention

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// The rules take the period of a backup from the time in its manifest, and so from the clock of the machine that saved it. If two
// clocks disagree, it is often unknown which one is wrong. So no backup is deleted for its clock. Instead, each rule is applied
// to all backups, and then again without the suspect ones, and a backup stays if either keeps it. There are two kinds of suspicion:
//
//   - The store did not receive the backup at its time. This finds every wrong clock, but all backups of a copy are suspect,
//     and a local folder has no clock of its own.
//   - An earlier backup has a later time. This survives a copy. The earlier one may have been ahead instead, and the suspect
//     one right. The rules still reach back to it, see keepFirstBehind.
//
// A backup from the future is kept, and is no evidence against others until its time has come.

// clock is what is known about the time of a backup.
type clock struct {
	future    bool      // its time is in the future
	confirmed bool      // the store has received it at its time
	behind    bool      // an earlier backup has a later time
	notBefore time.Time // the latest time of itself and of the earlier backups
}

// newDecisions returns an undecided Decision for each backup.
func newDecisions(all []*repository.Backup, now time.Time) []*Decision {
	witnesses := findWitnesses(all, now)
	decisions := make([]*Decision, len(all))
	for i, b := range all {
		notBefore := recordedNotBefore(b, now)
		if witness := witnesses[b]; witness != nil && witness.CreatedAt.After(notBefore) {
			notBefore = witness.CreatedAt
		}
		decisions[i] = &Decision{
			Backup:    b,
			future:    repository.InFuture(b.CreatedAt, now),
			confirmed: b.Facts().IsTimeConfirmed(),
			behind:    notBefore.After(b.CreatedAt),
			notBefore: notBefore,
		}
	}
	return decisions
}

// keepFirstBehind keeps the backup with the lowest revision among those that seem to be behind, until the others fill all periods
// of each rule. Its clock may be right, and a later backup that is really behind may have taken its period.
//
// A full rule needs no such help. Either all its periods follow that backup, so that the rule would not keep it anyway, or the
// rule keeps a backup with older data.
func (p Policy) keepFirstBehind(byTime []*Decision) {
	var first *Decision
	var others []*Decision
	for _, d := range byTime {
		switch {
		case !d.Backup.Good():
		case !d.behind:
			others = append(others, d)
		case first == nil, d.Backup.EarliestRevision() <= first.Backup.EarliestRevision():
			first = d
		}
	}
	if first == nil || first.Keep {
		return
	}
	if slices.ContainsFunc(p.rules(), func(r rule) bool { return r.periodsOf(others) < r.count }) {
		first.keep("the oldest backup with a suspect clock, which may be right")
	}
}

// periodsOf returns the number of periods that have one of some backups.
func (r rule) periodsOf(some []*Decision) int {
	periods := make(map[string]bool)
	for _, d := range some {
		periods[r.period(d.Backup.CreatedAt.UTC())] = true
	}
	return len(periods)
}

// recordedNotBefore returns the latest time that the writer of a backup has seen. After one backup from next year, all later ones
// have recorded that time, which says nothing about their own clocks.
func recordedNotBefore(b *repository.Backup, now time.Time) time.Time {
	if repository.InFuture(b.Order(), now) {
		return b.CreatedAt
	}
	return b.Order()
}

// findWitnesses returns a witness for each backup whose clock was behind: a backup with a lower revision, but a later time. Of
// several, it is the one with the latest time. The revisions of different clusters are not compared.
func findWitnesses(all []*repository.Backup, now time.Time) map[*repository.Backup]*repository.Backup {
	byCluster := make(map[string][]*repository.Backup)
	for _, b := range all {
		hasRevision := !b.Assumed && !b.OpenEnded()
		if hasRevision && b.Good() && !repository.InFuture(b.CreatedAt, now) {
			byCluster[b.ClusterID] = append(byCluster[b.ClusterID], b)
		}
	}
	reached := func(b *repository.Backup) int64 { return max(b.Revision, b.RevisionAfter) }
	witnesses := make(map[*repository.Backup]*repository.Backup)
	for _, backups := range byCluster {
		slices.SortStableFunc(backups, func(a, b *repository.Backup) int { return cmp.Compare(reached(a), reached(b)) })
		latest := slices.Clone(backups) // the one with the latest time up to each index
		for i := 1; i < len(latest); i++ {
			if latest[i-1].CreatedAt.After(latest[i].CreatedAt) {
				latest[i] = latest[i-1]
			}
		}
		for _, b := range backups {
			earlier := sort.Search(len(backups), func(i int) bool { return reached(backups[i]) >= b.EarliestRevision() })
			if earlier > 0 && latest[earlier-1].CreatedAt.After(b.CompletedAt()) {
				witnesses[b] = latest[earlier-1]
			}
		}
	}
	return witnesses
}

// showsWrongClock reports whether a backup that was read disagrees with another one. The names of the others then do not
// show their order.
func (d *Decision) showsWrongClock() bool { return d.behind || !d.Backup.Ordered.IsZero() }

// neededWitnesses returns a witness for each kept backup that only a witness shows to be behind. Without it, the next prune would
// believe that backup, and let it displace another one. The witness of an early backup often serves the later ones, too.
func (d *decider) neededWitnesses(present, kept []*timeline.Backup) (needed []*timeline.Backup) {
	isInside := make(map[*repository.Backup]bool, len(d.inside))
	for _, b := range d.inside {
		isInside[b] = true
	}
	facts := make(map[*repository.Backup]*timeline.Backup, len(present))
	inside := func(some []*timeline.Backup) (backups []*repository.Backup) {
		for _, f := range some {
			if b := d.view.Backup(f); isInside[b] {
				facts[b] = f
				backups = append(backups, b)
			}
		}
		return backups
	}
	staying := inside(kept)
	before, after := findWitnesses(inside(present), d.now), findWitnesses(staying, d.now)
	byRevision := func(a, b *repository.Backup) int { return cmp.Compare(a.EarliestRevision(), b.EarliestRevision()) }
	for _, b := range slices.SortedStableFunc(slices.Values(staying), byRevision) {
		isRecorded := recordedNotBefore(b, d.now).After(b.CreatedAt)
		losesWitness := before[b] != nil && after[b] == nil
		if losesWitness && !isRecorded {
			needed = append(needed, facts[before[b]])
			staying = append(staying, before[b])
			after = findWitnesses(staying, d.now)
		}
	}
	return needed
}
