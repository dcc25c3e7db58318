package retention

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// Limits for the time without a new backup. If it is longer, either the clock is wrong,
// or no backup was made for a long time.
const (
	manyIntervals = 10                   // multiple of the usual interval between two backups
	longSilence   = 100 * 24 * time.Hour // limit if the interval is unknown
	usualAmong    = 20                   // number of the newest backups that determine the interval

	// Times that are always accepted: before backups are deleted, where an error fails
	// the run, and before leftovers are deleted, which can wait for the next run.
	shortSilence     = 2 * 24 * time.Hour
	shortestLeftover = 12 * time.Hour
)

// checkSilence returns ErrUnsureTime if the newest backup is many intervals old. This
// detects a wrong clock if the store has no clock of its own, because it is a local disk.
// An age up to tolerated is always accepted. The times are sorted, oldest first. cluster is
// the cluster to name in the error, "" for all.
func checkSilence(cluster string, times []time.Time, now time.Time, tolerated time.Duration) error {
	times = slices.DeleteFunc(slices.Clone(times), func(t time.Time) bool { return repository.InFuture(t, now) })
	if len(times) == 0 {
		return nil
	}
	newest := times[len(times)-1]
	silence, limit := now.Sub(newest), longSilence
	usual, known := usualInterval(times)
	if known {
		limit = max(manyIntervals*usual, 2*regularGap(times), tolerated)
	}
	if silence <= limit {
		return nil
	}
	often := ""
	if known {
		often = fmt.Sprintf(", and the usual interval is %s", output.Duration(usual.Round(time.Second)))
	}
	of := ""
	if cluster != "" {
		of = " of cluster " + cluster
	}
	return hint.With(pauseError(fmt.Sprintf("before this run, the newest backup%s was %s old%s", of, output.Duration(silence.Round(time.Second)), often)),
		"check the clock of this machine with: date -u")
}

// pauseError describes a long time without a backup. It matches repository.ErrUnsureTime.
type pauseError string

func (e pauseError) Error() string { return repository.ErrUnsureTime.Error() + ": " + string(e) }
func (e pauseError) Unwrap() error { return repository.ErrUnsureTime }

// checkPause is checkSilence for the runs of a cluster. A save accepts a pause if the two runs before it came
// after one, too: the schedule has then changed, and pruning must not wait for ever.
func (d *decider) checkPause(isSave bool) error {
	times := slices.DeleteFunc(d.runTimes(), func(t time.Time) bool { return repository.InFuture(t, d.now) })
	followsPause := func(i int) bool { return i > 0 && checkSilence("", times[:i], times[i], shortSilence) != nil }
	if n := len(times); isSave && followsPause(n-1) && followsPause(n-2) {
		return nil
	}
	return checkSilence(d.cluster, times, d.now, shortSilence)
}

// postpone keeps all backups, because a save after a pause is no failure.
func (p *Pruned) postpone(pause pauseError) {
	for _, d := range p.Decisions {
		if !d.Keep {
			d.keepFor("pruning is postponed")
		}
	}
	p.Notes = append(p.Notes, "pruning is postponed to a later save: "+string(pause)+"; unless the job has paused, check the clock with: date -u")
}

// silences maps each cluster to the reason why its backups may only seem old because of a
// wrong clock, or to nil if there is no doubt.
type silences map[string]error

// keepSilent keeps the backups of clusters that have not been saved for a long time. If
// another cluster is saved as usual, these were probably abandoned. The other cluster does
// not prove that the clock is right, because a wrong clock may have stamped its last
// backups. If no cluster is saved as usual, keepSilent returns an error that says that the
// time is uncertain.
func (p *Pruned) keepSilent(silent silences) error {
	var doubt error
	usual := false
	for _, cluster := range slices.Sorted(maps.Keys(silent)) {
		err := silent[cluster]
		usual = usual || err == nil
		toDelete := slices.ContainsFunc(p.Decisions, func(d *Decision) bool { return !d.Keep && d.Backup.ClusterID == cluster })
		if err != nil && toDelete {
			doubt = cmp.Or(doubt, err)
			p.keptSilent = append(p.keptSilent, cluster)
		}
	}
	if !usual {
		p.keptSilent = nil
		return doubt
	}
	for _, d := range p.Decisions {
		if !d.Keep && slices.Contains(p.keptSilent, d.Backup.ClusterID) {
			d.keepFor("its cluster has not been saved for a long time")
		}
	}
	return nil
}

// keepLogs keeps the logs that may only seem old because of a wrong clock. keepSilent misses them if no backup is to be
// deleted. unsure is the doubt about the time for all clusters, or nil.
func (p *Pruned) keepLogs(clusters []*decider, silent silences, unsure error) {
	for _, d := range clusters {
		doubt := cmp.Or(unsure, silent[d.cluster])
		cutsByAge := d.Log > 0 && d.cutsLog()
		trustsTime := doubt == nil || d.Force
		if trustsTime || !cutsByAge || slices.Contains(p.keptSilent, d.cluster) {
			continue
		}
		p.keptSilent = append(p.keptSilent, d.cluster)
		p.Notes = append(p.Notes, fmt.Sprintf("the change log of cluster %s is kept: %v; if the time is correct, prune it:%s", d.cluster, doubt, d.forcedCommand(d.Repo, d.cluster)))
	}
}

// runTimes returns when the cluster was saved or found unchanged, except by this run.
func (d *decider) runTimes() []time.Time {
	times, seen := d.Times(d.Own...), d.Seen
	if d.Saved != nil && len(d.Own) == 0 && len(seen) > 0 { // this run has written the last record
		seen = seen[:len(seen)-1]
	}
	for _, o := range seen {
		times = append(times, o.At)
	}
	slices.SortFunc(times, time.Time.Compare)
	return times
}

// usualInterval returns the median time between the newest backups, and false if there are
// too few of them.
func usualInterval(times []time.Time) (time.Duration, bool) {
	gaps := gapsBetween(times)
	if len(gaps) < 2 {
		return 0, false
	}
	return gaps[len(gaps)/2], true
}

// regularGap returns the second longest time between the newest backups, of which there are at
// least three. Several members may be saved one after the other, and then none for a week.
// The longest gap does not count, because a wrong clock may have caused it.
func regularGap(times []time.Time) time.Duration {
	gaps := gapsBetween(times)
	return gaps[len(gaps)-2]
}

// gapsBetween returns the times between the newest backups, the shortest first.
func gapsBetween(times []time.Time) (gaps []time.Duration) {
	times = times[max(0, len(times)-usualAmong):]
	for i := 1; i < len(times); i++ {
		gaps = append(gaps, times[i].Sub(times[i-1]))
	}
	slices.Sort(gaps)
	return gaps
}
