package slowlog

import (
	"math"
	"math/cmplx"
	"time"
)

// An item is one line of an account.
type item int

const (
	traced      item = iota // whole requests; the items up to pauses are parts of them
	raftWaits               // see etcdlog.Steps
	commitWaits             // of writes and of reads of one key, which have almost no work of their own
	indexWaits              // of writes, for readers of the index or for its compaction
	listScans               // lists in the index, with their wait for a commit
	otherScans              // the same for ranges that return little, but may count any number of keys
	listValues              // lists reading and sorting their values
	slowSteps               // small requests in steps that need only the CPU
	pauses                  // small requests outside all steps that are known to wait

	backlog    // rounds of reads that have mostly waited for earlier writes to be applied
	slowWrites // from the warnings about a slow apply, which is all local; every member applies each write
	slowLists  // from the same warnings
	slowReads  // the other reads in these warnings
	slowSyncs
	itemCount
)

type tally struct {
	count int64
	total time.Duration
}

func (t *tally) add(other tally) {
	t.count += other.count
	t.total += other.total
}

func (t tally) mean() time.Duration { return t.total / time.Duration(max(1, t.count)) }

// beyond returns the time that is left if each event has waited for this long.
func (t tally) beyond(wait time.Duration) time.Duration {
	return max(0, t.mean()-wait) * time.Duration(t.count)
}

// account says where the slow requests of one member have spent their time.
type account struct {
	member  string
	isAlone bool // it is the only voter, so raft needs no network
	items   [itemCount]tally
	rhythm  rhythm
}

// book ignores a time so short that a well server has it, too.
func (a *account) book(i item, took time.Duration) {
	if took >= 10*time.Millisecond {
		a.items[i].add(tally{1, took})
	}
}

func (a *account) add(other *account) {
	for i, t := range other.items {
		a.items[i].add(t)
	}
	a.isAlone = a.isAlone || other.isAlone
	a.rhythm.beats += other.rhythm.beats
	a.rhythm.phases += other.rhythm.phases
}

// commits returns the waits for a commit, from the traces or the warnings, whichever have seen more.
func (a *account) commits() tally {
	warned := a.items[slowWrites]
	warned.total -= a.items[indexWaits].total
	if warned.total > a.items[commitWaits].total {
		return warned
	}
	return a.items[commitWaits]
}

// scanning returns the work in the index. A range has waited there for as long as the small requests beside it,
// unless those have waited for the ranges, or are too few to speak for them.
func (a *account) scanning(i item) time.Duration {
	isChance := !a.waitsForCommits() && a.items[i].count > rangesPerWait*a.commits().count
	if isChance || a.isIndexBusy() {
		return a.items[i].total
	}
	return a.items[i].beyond(a.commits().mean())
}

// isIndexBusy reports whether lists have kept writes out of the index. A commit does not lock the index.
func (a *account) isIndexBusy() bool {
	waits := a.items[indexWaits]
	return waits.count >= 2 && waits.total > a.commits().total/2 && a.items[listScans].count > scansOverWaits*waits.count
}

// listWork returns how long lists have worked, and not waited.
func (a *account) listWork() time.Duration {
	if a.items[traced].count == 0 { // as with --log-level warn
		return a.items[slowLists].beyond(max(a.items[slowReads].mean(), a.commits().mean()))
	}
	return a.scanning(listScans) + a.items[listValues].total
}

// waitsForCommits reports whether commits are more than chance. Their share can be small, because the requests that
// queue behind a blocked write count that time as waiting for raft.
func (a *account) waitsForCommits() bool {
	total := a.commits().total
	return total > a.items[traced].total/chancePart || total >= 2*time.Second
}

// waitsOnlyForCommits reports whether nothing but the disk fits an account that has no slow sync. A commit has two
// syncs, and etcd reports a sync of its WAL from one second, so a slow disk seldom explains a longer wait.
func (a *account) waitsOnlyForCommits() bool {
	commits := a.commits()
	return a.waitsForCommits() && a.withoutCPU().total < commits.total/2 && commits.mean() <= 2*time.Second
}

// withoutCPU returns the delays that no lock explains.
func (a *account) withoutCPU() tally {
	sum := a.items[slowSteps]
	sum.add(a.items[pauses])
	return sum
}

// lacksCPU reports whether requests were held up at any step, and not mainly at those that wait for the disk.
func (a *account) lacksCPU() bool {
	delays := a.withoutCPU()
	isMuch := delays.count >= manyPauses && delays.total > a.items[traced].total/chancePart
	return a.isThrottled() || (isMuch && delays.total > clearly*a.commits().total)
}

// isThrottled reports the signs of a CPU quota. A throttled disk has its rhythm, too, but delays only the commits.
// It compares only traces, because the warning about a slow write does not say in which step it was held up.
func (a *account) isThrottled() bool {
	const usualList = 50 * time.Millisecond
	delays := a.withoutCPU().total + a.items[listValues].beyond(usualList)
	return a.rhythm.isSteady() && delays > a.items[commitWaits].total/2
}

// quotaPeriod is the default period of a CPU quota in Linux, systemd and Kubernetes.
const quotaPeriod = 100 * time.Millisecond

// rhythm finds out whether slow requests always end at the same point of quotaPeriod: when the quota is refilled.
type rhythm struct {
	beats  int        // moments at which slow requests have ended
	phases complex128 // the sum of their points on the unit circle
}

func (r *rhythm) add(t time.Time) {
	phase := time.Duration(t.Nanosecond()) % quotaPeriod
	r.beats++
	r.phases += cmplx.Rect(1, 2*math.Pi*phase.Seconds()/quotaPeriod.Seconds())
}

// isSteady is Rayleigh's test. Random moments pass it less than once in a hundred times.
func (r rhythm) isSteady() bool { return r.beats >= 7 && cmplx.Abs(r.phases) >= 0.8*float64(r.beats) }

// sharesOf adds up accounts. It returns nil if they have no traces.
func sharesOf(accounts ...*account) *Shares {
	var total, raft, local, index, values time.Duration
	for _, a := range accounts {
		work := a.scanning(listScans) + a.scanning(otherScans)
		waitOfScans := a.items[listScans].total + a.items[otherScans].total - work
		total += a.items[traced].total
		raft += a.items[raftWaits].total
		local += a.items[commitWaits].total + a.items[indexWaits].total + waitOfScans
		index += work
		values += a.items[listValues].total
	}
	known := raft + local + index + values
	total = max(total, known)
	if total <= 0 {
		return nil
	}
	share := func(part time.Duration) float64 { return math.Round(1000*part.Seconds()/total.Seconds()) / 1000 }
	return &Shares{Seconds: total.Seconds(), Raft: share(raft), Local: share(local), Index: share(index), Values: share(values), Other: share(total - known)}
}
